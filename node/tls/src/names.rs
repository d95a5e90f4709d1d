//! The names in a certificate: its subject, which ACLs refer to, and its hosts.

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use x509_parser::asn1_rs::{Any, Class, Tag, ToDer};
use x509_parser::oid_registry::OID_X509_EXT_SUBJECT_ALT_NAME;
use x509_parser::prelude::{AttributeTypeAndValue, FromDer, X509Certificate};

/// The subject as Java prints it (RFC 2253), for example `CN=solr,O=Shop\, Inc.,C=US`. ACLs compare
/// it letter by letter, so it must be the same text as on Apache's servers. `None` if it is empty:
/// all certificates with only alternative names would share that.
#[must_use]
pub fn subject(certificate: &CertificateDer<'_>) -> Option<String> {
    let parsed = parse(certificate)?;
    let parts = parsed.subject().iter().map(|part| {
        let attributes: Option<Vec<_>> = part.iter().map(attribute).collect();
        Some(attributes?.join("+"))
    });
    let mut parts: Vec<String> = parts.collect::<Option<_>>()?;
    parts.reverse();
    Some(parts.join(",")).filter(|subject| !subject.is_empty())
}

/// A text that two certificates have in common if they are for the same holder: the subject or, if
/// that is empty, the alternative names.
#[must_use]
pub fn holder(certificate: &CertificateDer<'_>) -> Option<String> {
    subject(certificate).or_else(|| {
        let names = parse(certificate)?
            .get_extension_unique(&OID_X509_EXT_SUBJECT_ALT_NAME)
            .ok()??
            .value;
        Some(hex::encode(names))
    })
}

/// True if this host name or address is among the certificate's subject alternative names. Its
/// common name does not count.
#[must_use]
pub fn names_host(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let both = ParsedCertificate::try_from(certificate)
        .ok()
        .zip(ServerName::try_from(host).ok());
    both.is_some_and(|(certificate, host)| verify_server_name(&certificate, &host).is_ok())
}

pub(crate) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    let (rest, parsed) = X509Certificate::from_der(certificate).ok()?;
    rest.is_empty().then_some(parsed)
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let (oid, value) = (attribute.attr_type().to_id_string(), attribute.attr_value());
    let keyword = KEYWORDS
        .iter()
        .find(|(known, _)| *known == oid)
        .map(|(_, keyword)| *keyword);
    Some(match keyword.zip(text(value)) {
        Some((keyword, text)) => format!("{keyword}={}", escaped(&text)),
        None => format!(
            "{}=#{}",
            keyword.unwrap_or(&oid),
            hex::encode(value.to_der_vec().ok()?)
        ),
    })
}

/// `None` for anything but valid text. Replacing bad characters would give two subjects the same
/// name.
fn text(value: &Any<'_>) -> Option<String> {
    let bytes = (value.class() == Class::Universal).then_some(value.data)?;
    match value.tag() {
        Tag::PrintableString | Tag::Ia5String | Tag::GeneralString | Tag::Utf8String => {
            String::from_utf8(bytes.to_vec()).ok()
        }
        Tag::T61String => Some(bytes.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let (pairs, []) = bytes.as_chunks() else {
                return None;
            };
            char::decode_utf16(pairs.iter().copied().map(u16::from_be_bytes))
                .map(Result::ok)
                .collect()
        }
        _ => None,
    }
}

fn escaped(text: &str) -> String {
    let is_blank = |c| c == ' ' || c == '\r';
    let inner =
        text.len() - text.trim_start_matches(is_blank).len()..text.trim_end_matches(is_blank).len();
    let escape = |(at, c): (usize, char)| match c {
        '\0' => r"\00".to_owned(),
        _ if !inner.contains(&at) || ",=+<>#;\"\\".contains(c) => format!("\\{c}"),
        _ => c.to_string(),
    };
    text.char_indices().map(escape).collect()
}

/// All other attributes are written as numbers, even the e-mail address.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];
