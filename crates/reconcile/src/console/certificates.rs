//! The root certificate of the console, and the certificates of the members under it.

use core::time::Duration;
use std::net::IpAddr;
use std::time::UNIX_EPOCH;

use domain_fleet::store::access::Authority;
use domain_spec::value::moment::Moment;
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    NameConstraints,
};

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::store::note;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const ROOT_DAYS: u32 = 20 * 365;
/// An agent gets a new certificate each day.
const MEMBER_DAYS: u32 = 90;

/// The private networks, those of Tailscale, and the loopback network.
const NETWORKS: [([u8; 4], u8); 5] = [
    ([10, 0, 0, 0], 8),
    ([172, 16, 0, 0], 12),
    ([192, 168, 0, 0], 16),
    ([100, 64, 0, 0], 10),
    ([127, 0, 0, 0], 8),
];

/// Returns the root, and creates it for `hosts` if the fleet has none. Only one writer can create it.
pub async fn authority(cluster: &Cluster, hosts: &[String]) -> Result<Authority, Error> {
    if let Some(authority) = note::read(cluster, &()).await? {
        return Ok(authority);
    }
    let new = new_authority(hosts).map_err(failed)?;
    match note::create(cluster, &(), &new).await {
        Ok(()) => Ok(new),
        Err(error) => note::read(cluster, &()).await?.ok_or(error),
    }
}

/// Returns a certificate and its private key, in PEM form. Leaves out the hosts that the root doesn't cover.
pub fn issue(
    authority: &Authority,
    address: IpAddr,
    hosts: &[String],
) -> Result<[String; 2], Error> {
    let covered = hosts.iter().filter(|host| authority.covers(host)).cloned();
    let names = Vec::from_iter(covered.chain([address.to_string()]));
    let sign = || {
        let root_key = KeyPair::from_pem(&authority.private_key)?;
        let issuer = Issuer::new(root_parameters(&authority.common_name)?, root_key);
        let mut parameters = parameters("homelab console", names, MEMBER_DAYS)?;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        parameters.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate()?;
        Ok([
            parameters.signed_by(&key, &issuer)?.pem(),
            key.serialize_pem(),
        ])
    };
    sign().map_err(failed)
}

fn new_authority(hosts: &[String]) -> Result<Authority, rcgen::Error> {
    // The time tells the roots of two fleets apart in a list of certificates.
    let common_name = format!("homelab console root {}", clock::rfc3339(clock::now()));
    let (domains, key) = (Authority::domains_for(hosts), KeyPair::generate()?);
    let networks = NETWORKS.map(|(base, prefix)| CidrSubnet::from_v4_prefix(base, prefix));
    let names = domains.iter().cloned().map(GeneralSubtree::DnsName);
    let mut parameters = root_parameters(&common_name)?;
    parameters.name_constraints = Some(NameConstraints {
        permitted_subtrees: names
            .chain(networks.map(GeneralSubtree::IpAddress))
            .collect(),
        excluded_subtrees: Vec::new(),
    });
    Ok(Authority {
        certificate: parameters.self_signed(&key)?.pem(),
        private_key: key.serialize_pem(),
        common_name,
        domains,
    })
}

fn root_parameters(common_name: &str) -> Result<CertificateParams, rcgen::Error> {
    let mut parameters = parameters(common_name, Vec::new(), ROOT_DAYS)?;
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    // So an imported root can't vouch for mail or programs.
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    Ok(parameters)
}

fn parameters(
    common_name: &str,
    names: Vec<String>,
    days: u32,
) -> Result<CertificateParams, rcgen::Error> {
    let (mut parameters, now) = (
        CertificateParams::new(names)?,
        UNIX_EPOCH + clock::now().since(Moment(0)),
    );
    // The clock of a phone may lag.
    parameters.not_before = (now - DAY).into();
    parameters.not_after = (now + DAY * days).into();
    parameters.distinguished_name = DistinguishedName::new();
    (parameters.distinguished_name).push(DnType::CommonName, common_name);
    Ok(parameters)
}

/// Omits the cause, which could quote a private key.
fn failed(_: rcgen::Error) -> Error {
    Error::refused("can't sign a certificate of the console".to_owned())
}
