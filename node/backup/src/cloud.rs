//! The clients of S3, GCS and Azure, with their settings from the environment: keys, CAs, checksums
//! and deadlines.

use std::sync::Arc;
use std::time::Duration;
use std::{env, fs, io};

use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{Certificate, ClientConfigKey, ClientOptions, ObjectStore, RetryConfig};
use rustls::RootCertStore;
use url::Url;

use crate::error::GIVE_AWS_KEYS;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The store of a URL. Sends no request.
pub(crate) fn open(url: &Url) -> Result<Arc<dyn ObjectStore>> {
    // This fails only if the program has chosen its provider already.
    let _ = tls::provider().install_default();
    // The shipper tries again by itself, and its errors must show soon.
    let retry = RetryConfig {
        max_retries: 4,
        retry_timeout: Duration::from_secs(20),
        ..RetryConfig::default()
    };
    macro_rules! build {
        ($builder:expr, $prefix:literal) => {
            Arc::new(
                $builder
                    .with_url(url.as_str())
                    .with_retry(retry)
                    .with_http_connector(Connector {
                        roots: roots()?,
                        has_timeout: variable(concat!($prefix, "_TIMEOUT")).is_some(),
                    })
                    .build()?,
            )
        };
    }
    Ok(match url.scheme() {
        "s3" => build!(s3()?, "AWS"),
        "gs" => build!(GoogleCloudStorageBuilder::from_env(), "GOOGLE"),
        "az" => build!(MicrosoftAzureBuilder::from_env(), "AZURE"),
        _ => return Err("a backup is in s3://, gs://, az://, file:/// or a folder".into()),
    })
}

/// Obeys `AWS_EC2_METADATA_DISABLED`, as Amazon's tools do. Without keys, `object_store` asks the
/// metadata service.
fn s3() -> Result<AmazonS3Builder> {
    let is = |name, word| variable(name).is_some_and(|value| value.eq_ignore_ascii_case(word));
    let ways: [&[&str]; 4] = [
        &["AWS_ACCESS_KEY_ID"],
        &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
        &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
        &[
            "AWS_CONTAINER_CREDENTIALS_FULL_URI",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
        ],
    ];
    let has_keys = ways
        .iter()
        .any(|names| names.iter().all(|name| env::var(name).is_ok()));
    if is("AWS_EC2_METADATA_DISABLED", "true") && !has_keys {
        return Err(format!("there are no keys. {GIVE_AWS_KEYS}").into());
    }
    // Object Lock demands a checksum. `from_env` would have no way to turn it off.
    let (mut builder, is_off) = (AmazonS3Builder::new(), is(CHECKSUM, "none"));
    if !is_off {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    for (name, value) in env::vars_os() {
        if let Some((name, value)) = name.to_str().zip(value.to_str())
            && name.starts_with("AWS_")
            && !(is_off && name == CHECKSUM)
            && let Ok(key) = name.to_ascii_lowercase().parse()
        {
            builder = builder.with_config(key, value);
        }
    }
    Ok(builder)
}

/// The CAs that count besides the system's.
fn roots() -> Result<Vec<Certificate>> {
    let mut given = Vec::from_iter(variable(CA_TEXT).map(|pem| (CA_TEXT, pem.into_bytes())));
    for name in ["AWS_CA_BUNDLE", "SSL_CERT_FILE"] {
        let Some(file) = variable(name) else { continue };
        let unread = |error| format!("cannot read {file}, which {name} names: {error}");
        given.push((name, fs::read(&file).map_err(unread)?));
    }
    // With this variable, the TLS library leaves out the public roots.
    if variable("SSL_CERT_FILE").is_some() {
        let read = |file: &&'static str| Some((*file, fs::read(file).ok()?));
        given.extend(PUBLIC_ROOTS.iter().find_map(read));
    }
    let mut roots = Vec::new();
    for (name, pem) in given {
        let store = tls::Store::from_pem(&String::from_utf8_lossy(&pem), "")
            .map_err(|error| format!("cannot read the CA in {name}: {error}"))?;
        let (mut all, _) = store.into_parts();
        // One odd certificate in a bundle must not spoil the others.
        all.retain(|der| RootCertStore::empty().add(der.clone()).is_ok());
        if all.is_empty() {
            return Err(format!("{name} has no certificate. Give it the CA's, as PEM").into());
        }
        for der in all {
            roots.push(Certificate::from_der(&der)?);
        }
    }
    Ok(roots)
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// Adds our CAs, and our deadlines where the user has set none.
#[derive(Debug)]
struct Connector {
    roots: Vec<Certificate>,
    has_timeout: bool,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let roots = self.roots.iter().cloned();
        let mut options = roots.fold(options.clone(), ClientOptions::with_root_certificate);
        if !self.has_timeout {
            options = options.with_timeout(Duration::from_hours(1));
        }
        let connector = ReqwestConnector::default();
        let patient = connector.connect(&options)?;
        let read_timeout = options.get_config_value(&ClientConfigKey::ReadTimeout);
        if self.has_timeout || read_timeout.is_some() {
            return Ok(patient);
        }
        let brisk = connector.connect(&options.with_read_timeout(SILENCE))?;
        Ok(HttpClient::new(Deadlines { brisk, patient }))
    }
}

/// Gives an upload time by its size. The read timeout of `reqwest` would end it even while it
/// moves.
#[derive(Debug)]
struct Deadlines {
    brisk: HttpClient,
    patient: HttpClient,
}

#[async_trait::async_trait]
impl HttpService for Deadlines {
    async fn call(&self, request: HttpRequest) -> std::result::Result<HttpResponse, HttpError> {
        let bytes = request.body().content_length() as u64;
        if bytes < SLOWEST {
            return self.brisk.execute(request).await;
        }
        let deadline = SILENCE + Duration::from_secs(bytes / SLOWEST);
        let answer = tokio::time::timeout(deadline, self.patient.execute(request)).await;
        answer.map_err(|_| {
            let what = format!("the upload of {bytes} bytes has timed out after {deadline:?}");
            HttpError::new(HttpErrorKind::Timeout, io::Error::other(what))
        })?
    }
}

const CA_TEXT: &str = "ZKE_BUCKET_CA";
const CHECKSUM: &str = "AWS_CHECKSUM_ALGORITHM";
const PUBLIC_ROOTS: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
];

/// The time for an answer, and for each further part of it.
const SILENCE: Duration = Duration::from_secs(30);
/// Bytes a second. On a link of 100 kB/s, four parts of a snapshot and a segment get a fifth each.
const SLOWEST: u64 = 16_000;
