//! The facts about the host names that apps want on private networks.

use super::Index;

/// Where a name comes from. On a private network, the earlier variant wins.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::compose) enum Rank {
    App,
    Container,
    Alias,
    Service,
}

impl Rank {
    pub(in crate::compose) const ALL: [Self; 4] =
        [Self::App, Self::Container, Self::Alias, Self::Service];

    /// The kind of the fact that an app wants a name. The key is `NETWORK/NAME`, and the value the app.
    pub(in crate::compose) fn fact(self) -> &'static str {
        match self {
            Self::App => "app-name",
            Self::Container => "container-name",
            Self::Alias => "alias",
            Self::Service => "service-name",
        }
    }
}

/// Returns each name that a project wants on a private network, and that project.
pub(in crate::compose) fn names_on<'i>(network: &str, index: &'i Index) -> Vec<(&'i str, &'i str)> {
    let (prefix, mut names) = (format!("{network}/"), Vec::new());
    for (key, users) in Rank::ALL
        .into_iter()
        .flat_map(|rank| index.with_prefix(rank.fact(), &prefix))
    {
        names.extend(
            users
                .iter()
                .map(|user| (&key[prefix.len()..], user.project.as_str())),
        );
    }
    names
}
