//! Confined clients keep their data and their watches through new passwords and late logins.
//! Servers follow the files with passwords.

use node_client::{CreateMode, CreateOptions, Initiator, Password, op};
use node_core::proto::client::{Request, SetWatches};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Id, perms};
use node_core::replica::acl::digest_id;
use node_core::zxid::Zxid;
use sasl::{Service, Step};
use tempfile::TempDir;

use crate::ensemble::{Client, Ensemble, wait};

const OK: i32 = ErrorCode::OK.0;
const CLOSED: i32 = ErrorCode::NO_AUTH.0;

#[test]
fn a_granted_password_stands_for_the_earlier_ones_of_its_user_and_for_nobody_else() {
    let scene = Scene::new();
    let [old, new, other] = ["ann:old", "ann:new", "anna:old"].map(digest_id);
    let mut root = scene.login("super:first");
    for (path, id, perms) in [
        ("/ann/own", &old, perms::ALL),
        ("/ann/fixed", &old, perms::READ),
        ("/ann/other", &other, perms::ALL),
    ] {
        let id = Id {
            scheme: "digest".into(),
            id: id.clone(),
        };
        let options = CreateOptions::from(CreateMode::Persistent).acl(vec![Acl { perms, id }]);
        assert_eq!(ask(&mut root, &op::create(path, "", options)), OK);
    }
    let mut grant = |ids: String| {
        let text = format!("/ann\nsasl:ann\n{ids}");
        assert_eq!(
            ask(&mut root, &op::set("/zookeeper/grants/ann", text, None)),
            OK
        );
    };
    let codes = |client: &mut Client| {
        let get_acl = Request::GetAcl {
            path: "/ann/own".into(),
        };
        let reads = [
            op::get("/ann/own"),
            get_acl,
            op::get("/ann/fixed"),
            op::get("/ann/other"),
        ];
        let writes = ["/ann/own", "/ann/fixed"].map(|path| op::set(path, "x", None));
        (
            reads.map(|it| ask(client, &it)),
            writes.map(|it| ask(client, &it)),
        )
    };
    let nothing = ([CLOSED; 4], [CLOSED; 2]);
    grant(format!("digest:{new}"));
    let mut ann = scene.login("ann:new");
    assert_eq!(codes(&mut ann), ([OK, OK, OK, CLOSED], [OK, CLOSED]));
    assert_eq!(codes(&mut scene.login("ann:old")), nothing);
    let mut guessing = scene.login("ann:guess");
    assert_eq!(log_in(&mut guessing, "first"), OK);
    assert_eq!(codes(&mut guessing), nothing);

    let watch = Request::GetData {
        path: "/ann/own".into(),
        watch: true,
    };
    assert_eq!(ask(&mut ann, &watch), OK);
    assert_eq!(
        ask(
            &mut scene.login("super:first"),
            &op::set("/ann/own", "y", None)
        ),
        OK
    );
    assert_eq!(events(&mut ann), ["/ann/own"]);

    grant(format!("digest:{new}\ndigest:{old}"));
    assert_eq!(codes(&mut ann), nothing, "these are two clients");
}

#[test]
fn watches_from_before_the_login_fire_for_what_the_client_may_see() {
    let scene = Scene::new();
    let mut root = scene.login("super:first");
    for by_sasl in [true, false] {
        let mut client = scene.ensemble.client(1);
        // So many that the request is taken in parts.
        let mut absent = Vec::from_iter((0..20_000).map(|n| format!("/ann/{by_sasl}-{n}")));
        absent.push(format!("/bob/{by_sasl}"));
        let watches = SetWatches {
            relative_zxid: Zxid::ZERO,
            data: ["/ann", "/bob", "/bob/none"].map(String::from).into(),
            exist: absent.clone(),
            child: Vec::new(),
        };
        assert_eq!(ask(&mut client, &Request::SetWatches(watches)), OK);
        assert_eq!(root.create(&absent[0]).unwrap(), OK);
        assert_eq!(client.authenticate("eve:any".into()).unwrap(), OK);
        assert!(events(&mut client).is_empty());
        let code = match by_sasl {
            true => log_in(&mut client, "first"),
            false => client.authenticate("ann:first".into()).unwrap(),
        };
        assert_eq!(code, OK);
        assert_eq!(events(&mut client), ["/ann", &absent[0]]);
        for path in &absent[19_999..] {
            assert_eq!(root.create(path).unwrap(), OK);
        }
        assert_eq!(events(&mut client), [absent[19_999].as_str()]);
    }
}

#[test]
fn passwords_follow_their_files_unless_those_are_wrong() {
    let scene = Scene::new();
    let is_super = |password| scene.login(password).exists("/bob").unwrap();
    let is_user = |password| log_in(&mut scene.ensemble.client(1), password) == OK;
    let mut earlier = scene.login("super:first");
    write_passwords(&scene.dir, "second");
    wait("the new passwords", || {
        is_super("super:second") && is_user("second")
    });
    assert!(!is_super("super:first") && !is_user("first"));
    assert!(earlier.exists("/bob").unwrap());

    std::fs::write(scene.dir.path().join("jaas"), "Server {").unwrap();
    scene
        .ensemble
        .edit(1, |text| text.replace("superDigestPath=", "unused="));
    crate::time::let_notice(2 * node_core::limits::READ_STORES_EVERY);
    assert!(is_super("super:second") && is_user("second"));

    // As in the files of an ensemble of format 1.
    let line = format!("{SUPER_DIGEST}={}\n", digest_id("super:fourth"));
    scene.ensemble.edit(1, |text| text + &line);
    write_passwords(&scene.dir, "third");
    wait("the corrected files", || {
        is_super("super:fourth") && is_user("third")
    });
}

/// A server without the key `confinement`, whose tree has grants for `/ann` and `/bob`.
struct Scene {
    ensemble: Ensemble,
    dir: TempDir,
}

impl Scene {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        write_passwords(&dir, "first");
        let folder = dir.path().display();
        let settings = format!(
            "skipACL=no\n{SUPER_DIGEST}Path={folder}/super\njava.security.auth.login.config={folder}/jaas\n"
        );
        let scene = Self {
            ensemble: Ensemble::start_with(1, &settings),
            dir,
        };
        let mut root = scene.login("super:first");
        let ann = format!("/ann\nsasl:ann\ndigest:{}", digest_id("ann:first"));
        for (path, data) in [
            ("/ann", ""),
            ("/bob", ""),
            ("/zookeeper/grants", ""),
            ("/zookeeper/grants/ann", &ann),
            ("/zookeeper/grants/bob", "/bob"),
        ] {
            assert_eq!(
                ask(
                    &mut root,
                    &op::create(path, data.to_owned(), CreateMode::Persistent)
                ),
                OK
            );
        }
        scene
    }

    fn login(&self, credential: &'static str) -> Client {
        let mut client = self.ensemble.client(1);
        assert_eq!(client.authenticate(credential.into()).unwrap(), OK);
        client
    }
}

/// Gives this password to the superuser and to Ann.
fn write_passwords(dir: &TempDir, password: &str) {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    let jaas = format!("Server {{ {module} required user_ann=\"{password}\"; }};");
    std::fs::write(
        dir.path().join("super"),
        digest_id(&format!("super:{password}")),
    )
    .unwrap();
    std::fs::write(dir.path().join("jaas"), jaas).unwrap();
}

fn ask(client: &mut Client, request: &Request) -> i32 {
    client.send(request).unwrap();
    client.answer().unwrap()
}

/// Logs in as Ann, with SASL.
fn log_in(client: &mut Client, password: &str) -> i32 {
    let ann = Initiator::Digest("ann".into(), Password(password.into()));
    let (mut exchange, mut token) = (
        ann.begin(Service::Clients, "").unwrap(),
        bytes::Bytes::new(),
    );
    while let Step::Continue(next) = exchange.step(&token).unwrap() {
        client
            .send(&Request::Sasl {
                token: Some(next.into()),
            })
            .unwrap();
        match client.whole_answer().unwrap() {
            (OK, mut body) => {
                token = body
                    .read::<Option<bytes::Bytes>>()
                    .unwrap()
                    .unwrap_or_default()
            }
            (code, _) => return code,
        }
    }
    OK
}

/// The paths of the events that come before the answer to a new request.
fn events(client: &mut Client) -> Vec<String> {
    client.ping().unwrap();
    let mut paths = Vec::new();
    while let (-1, _, mut event) = client.numbered_answer().unwrap() {
        let _kind_and_state: i64 = event.read().unwrap();
        paths.push(event.read().unwrap());
    }
    paths
}

const SUPER_DIGEST: &str = "DigestAuthenticationProvider.superDigest";
