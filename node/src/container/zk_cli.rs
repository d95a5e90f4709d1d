//! The images' `zkCli.sh`: one command, or those on standard input. It serves probes and scripts;
//! `zke` is the shell for people.

use std::io::{self, Write as _};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use node_client::{
    Client, CreateMode, CreateOptions, Error, ErrorCode, Request, Response, Stat, op,
};

use super::script::{self, COMMANDS, Call};
use crate::config::image::Setup;

/// Runs with the arguments of `zkCli.sh`. Returns the exit code of the last command.
pub fn zk_cli(arguments: &[String]) -> Result<u8> {
    let words = Vec::from_iter(arguments.iter().map(String::as_str));
    // The worker keeps the session alive while this thread waits for input.
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.worker_threads(1).enable_all().build()?;
    runtime.block_on(async {
        let (client, command) = connect(&words).await?;
        let mut code = 0;
        if command.is_empty() {
            for line in io::stdin().lines() {
                match &script::words(&line?)[..] {
                    [] => {}
                    ["quit", ..] => break,
                    [name, rest @ ..] => code = run(&client, name, rest).await,
                }
            }
        } else if command[0] != "quit" {
            code = run(&client, command[0], &command[1..]).await;
        }
        if let Ok(client) = client {
            // A session that cannot be closed expires.
            let _ = client.close().await;
        }
        Ok(code)
    })
}

/// Follows the options, and returns the words after them. As with Apache's, it takes a command to
/// fail for lack of a server.
async fn connect<'a>(mut words: &'a [&'a str]) -> Result<(Result<Client, Error>, &'a [&'a str])> {
    let (mut builder, mut servers, mut waits) = (Client::builder(), "localhost:2181", false);
    let mut timeout = Duration::from_secs(30);
    while let [option, rest @ ..] = words
        && option.starts_with('-')
    {
        words = rest;
        let mut value = || {
            words
                .split_off_first()
                .context(format!("{option} needs a value"))
        };
        match *option {
            "-server" => servers = value()?,
            "-timeout" => {
                timeout =
                    Duration::from_millis(value()?.parse().context("-timeout takes milliseconds")?)
            }
            "-r" => builder = builder.read_only(),
            "-waitforconnection" => waits = true,
            _ => bail!(
                "this zkCli.sh lacks {option}; it takes -server, -timeout, -r and -waitforconnection, and needs a port without TLS"
            ),
        }
    }
    if let Some(setup) = Setup::of_this_process()?
        && let Some(login) = setup.login()?
    {
        builder = builder.sasl(login);
    }
    if !waits {
        builder = builder.single_connection();
    }
    say(&format!("Connecting to {servers}\n"));
    if words.is_empty() {
        say("Welcome to ZooKeeper!\nJLine support is disabled\n");
    }
    let builder = builder.session_timeout(timeout).connect_timeout(timeout);
    let client = builder.connect(servers).await;
    match &client {
        Ok(_) => {
            say("\nWATCHER::\n\nWatchedEvent state:SyncConnected type:None path:null zxid: -1\n")
        }
        Err(error) if waits => bail!("{error}"),
        Err(_) => {}
    }
    Ok((client, words))
}

/// Runs one command, prints its result, and returns its exit code.
async fn run(client: &Result<Client, Error>, name: &str, words: &[&str]) -> u8 {
    let Some((_, syntax)) = COMMANDS.iter().find(|(known, _)| *known == name) else {
        let usage = COMMANDS.map(|(name, syntax)| format!("\t{name} {syntax}\n"));
        eprintln!(
            "This zkCli.sh has these commands; zke has more:\n{}Command not found: Command not found {name}",
            usage.concat()
        );
        return 127;
    };
    let result = async {
        let call = Call::parse(name, syntax, words)?;
        let answer = async { execute(&client.clone()?, &call).await }.await;
        let (text, stat) = answer.map_err(|error| match error.downcast_ref() {
            Some(error) => anyhow::Error::msg(script::show_error(error, call.path())),
            None => error,
        })?;
        let stat = stat.filter(|_| call.has("s") || name == "stat");
        say(&(text + &stat.as_ref().map_or(Ok(String::new()), script::show_stat)?));
        anyhow::Ok(())
    };
    let result = result.await.inspect_err(|error| eprintln!("{error}"));
    result.is_err().into()
}

/// The text of a command, and the stat that `-s` adds to it.
type Answer = (String, Option<Stat>);

async fn execute(client: &Client, call: &Call<'_>) -> Result<Answer> {
    let (path, second) = (
        call.path(),
        call.arguments.get(1).copied().unwrap_or_default(),
    );
    let mut text = String::new();
    match call.name {
        "get" => return data(client, op::get(path)).await,
        "config" => return data(client, op::get("/zookeeper/config")).await,
        "reconfig" => {
            let (list, stat) = data(client, reconfig(call)?).await?;
            return Ok((format!("Committed new configuration:\n{list}"), stat));
        }
        "stat" => {
            let stat = client.exists(path).await?;
            ensure!(stat.is_some(), "Node does not exist: {path}");
            return Ok((text, stat));
        }
        "ls" if call.has("R") => text = subtree(client, path).await?.join("\n") + "\n",
        "ls" => {
            let (mut names, stat) = client.children(path).await?;
            names.sort();
            return Ok((format!("[{}]\n", names.join(", ")), Some(stat)));
        }
        "getAcl" => {
            let (acl, stat) = client.acl(path).await?;
            return Ok((acl.iter().map(script::show_acl).collect(), Some(stat)));
        }
        "getAllChildrenNumber" => text = format!("{}\n", client.count_descendants(path).await?),
        "create" => eprintln!("Created {}", create(client, call).await?),
        "set" => {
            let stat = client.set(path, second.to_owned(), call.number("v")?);
            return Ok((text, Some(stat.await?)));
        }
        "setAcl" if call.has("R") => {
            for path in subtree(client, path).await? {
                client
                    .set_acl(&path, script::acl(second)?, call.number("v")?)
                    .await?;
            }
        }
        "setAcl" => {
            let stat = client.set_acl(path, script::acl(second)?, call.number("v")?);
            return Ok((text, Some(stat.await?)));
        }
        "delete" => client.delete(path, call.number("v")?).await?,
        "deleteall" => {
            for path in subtree(client, path).await?.iter().rev() {
                client.delete(path, None).await?;
            }
        }
        "addauth" => client.authenticate(path, second.to_owned()).await?,
        "sync" => text = client.sync(path).await.map(|()| "Sync is OK\n".into())?,
        "whoami" => {
            let all = client.who_am_i().await?.into_iter();
            text = "Auth scheme: User\n".into();
            text.extend(all.map(|it| format!("{}: {}\n", it.scheme, it.user)));
        }
        name => unreachable!("{name} is not in the table of commands"),
    }
    Ok((text, None))
}

async fn data(client: &Client, request: Request) -> Result<Answer> {
    let Response::Data(data, stat) = client.request(request).await? else {
        unreachable!("these requests are answered with data");
    };
    let text = String::from_utf8_lossy(data.as_deref().unwrap_or(b"null"));
    Ok((format!("{text}\n"), Some(stat)))
}

async fn create(client: &Client, call: &Call<'_>) -> Result<String> {
    let mode = match ["s", "e", "c", "t"].map(|flag| call.has(flag)) {
        [false, false, false, false] => CreateMode::Persistent,
        [true, false, false, false] => CreateMode::PersistentSequential,
        [false, true, false, false] => CreateMode::Ephemeral,
        [true, true, false, false] => CreateMode::EphemeralSequential,
        [false, false, true, false] => CreateMode::Container,
        [false, false, false, true] => CreateMode::PersistentTtl,
        [true, false, false, true] => CreateMode::PersistentSequentialTtl,
        _ => bail!("-c cannot be combined with another option, nor -t with -e"),
    };
    let mut options = CreateOptions::from(mode);
    if let Some(ms) = call.number("t")? {
        options = options.ttl(Duration::from_millis(ms));
    }
    if let Some(acl) = call.arguments.get(2) {
        options = options.acl(script::acl(acl)?);
    }
    let mut request = op::create(call.path(), "", options);
    if let Request::Create(create) = &mut request {
        create.data = call.arguments.get(1).map(|it| it.to_string().into());
    }
    let Response::PathStat(path, _) = client.request(request).await? else {
        unreachable!("a creation is answered with its path");
    };
    Ok(path)
}

fn reconfig(call: &Call<'_>) -> Result<Request> {
    let list = |flag| call.flags.get(flag).map(|it| it.to_lowercase());
    let version = i64::from_str_radix(call.flags.get("v").unwrap_or(&"-1"), 16);
    ensure!(
        call.has("members") != (call.has("add") || call.has("remove")),
        "reconfig takes either -members, or -add and -remove"
    );
    Ok(Request::Reconfig {
        joining: list("add"),
        leaving: list("remove"),
        new_members: list("members"),
        from_config: version.context("-v argument must be a hexadecimal version")?,
    })
}

/// The paths of a subtree in Apache's order: all children of a node come before the nodes below
/// them.
async fn subtree(client: &Client, root: &str) -> Result<Vec<String>, Error> {
    let (mut all, mut open) = (vec![root.to_owned()], vec![root.to_owned()]);
    while let Some(path) = open.pop() {
        let mut names = match client.children(&path).await {
            Err(error) if error.code() == Some(ErrorCode::NO_NODE) && path != root => continue,
            listed => listed?.0,
        };
        names.sort();
        let paths = names
            .iter()
            .map(|name| format!("{}/{name}", path.trim_end_matches('/')));
        all.extend(paths.clone());
        open.extend(paths.rev());
    }
    Ok(all)
}

fn say(text: &str) {
    // If the reader has closed the pipe, it wants only the exit code.
    let _ = io::stdout().write_all(text.as_bytes());
}
