//! Keeps an app or a stack on its new member after a move. An apply moves it to the declared `member` only when the
//! user changes that value.
//!
//! After a move, the published spec has the new member in `member`, and the declared one in `moved_from`.

use crate::app::AppSpec;
use crate::stack::StackSpec;

/// Returns the published `member` and `moved_from` after a move to `to`.
fn moved(declared: Option<String>, to: &str) -> (Option<String>, Option<String>) {
    (
        Some(to.to_owned()),
        declared.filter(|declared| declared != to),
    )
}

impl AppSpec {
    pub fn allows_stop(&self) -> bool {
        self.placement
            .as_ref()
            .is_some_and(|placement| placement.allow_stop)
    }

    /// Returns the spec after a move. An app without `placement.member` stays free to go to any member.
    pub fn moved_to(mut self, to: &str) -> Self {
        if let Some(placement) = self
            .placement
            .as_mut()
            .filter(|placement| placement.member.is_some())
        {
            let declared = placement.moved_from.take().or(placement.member.take());
            (placement.member, placement.moved_from) = moved(declared, to);
        }
        self
    }

    /// Copies the member from `published`, if the app has been moved and the user hasn't changed `placement.member`
    /// since.
    #[must_use]
    pub fn with_member_of(mut self, published: &AppSpec) -> Self {
        if let (Some(own), Some(theirs)) = (&mut self.placement, &published.placement)
            && theirs.moved_from.is_some()
            && theirs.moved_from == own.member
        {
            (own.member, own.moved_from) = (theirs.member.clone(), theirs.moved_from.clone());
        }
        self
    }
}

impl StackSpec {
    /// Returns the spec after a move. `is_declared` says whether the user, and not the provider, chose the member.
    pub fn moved_to(mut self, to: &str, is_declared: bool) -> Self {
        let declared = self.moved_from.take().or(self.member.take());
        (self.member, self.moved_from) = moved(declared.filter(|_| is_declared), to);
        self
    }

    /// Returns the member to which an apply of this declaration moves the `published` stack.
    pub fn moves_to(&self, published: &StackSpec) -> Option<String> {
        let member = self.clone().with_member_of(published).member;
        member.filter(|member| {
            self.allow_stop && published.member.as_ref().is_some_and(|old| old != member)
        })
    }

    /// Like [`AppSpec::with_member_of`].
    #[must_use]
    pub fn with_member_of(mut self, published: &StackSpec) -> Self {
        if published.moved_from.is_some() && published.moved_from == self.member {
            (self.member, self.moved_from) =
                (published.member.clone(), published.moved_from.clone());
        }
        self
    }
}
