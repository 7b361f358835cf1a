//! A list in which each item waits for some of those before it.

use std::collections::BTreeSet;

/// Items with the earlier items that each waits for. No item waits for a later one, so an order always gets to its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order<T = String>(Vec<(T, BTreeSet<T>)>);

impl<T: Ord + Clone> Order<T> {
    /// Puts each item after its `needs`, and keeps the given order otherwise. Ignores a need that is not among `items`.
    ///
    /// Two applies at the same time can store a circle. Its first item then goes first.
    pub fn new(items: Vec<T>, needs: impl Fn(&T) -> BTreeSet<T>) -> Self {
        let mut unsorted = BTreeSet::from_iter(items.iter().cloned());
        let mut left = Vec::from_iter(items.into_iter().map(|item| {
            let mut needs = needs(&item);
            needs.retain(|need| *need != item && unsorted.contains(need));
            (item, needs)
        }));
        let mut sorted = Vec::new();
        while !left.is_empty() {
            let free = left
                .iter()
                .position(|(_, needs)| needs.is_disjoint(&unsorted));
            let (item, needs) = left.remove(free.unwrap_or_default());
            let earlier = &needs - &unsorted;
            unsorted.remove(&item);
            sorted.push((item, earlier));
        }
        Self(sorted)
    }

    /// Returns the order in which each item waits for the one before it.
    #[must_use]
    pub fn one_at_a_time(mut self) -> Self {
        let mut previous = None;
        for (item, awaited) in &mut self.0 {
            *awaited = previous.replace(item.clone()).into_iter().collect();
        }
        self
    }

    /// Returns the order in which each item waits for those that have waited for it.
    #[must_use]
    pub fn reversed(&self) -> Self {
        let turn = |item: &T| {
            let later = self.0.iter().filter(|(_, awaited)| awaited.contains(item));
            (item.clone(), later.map(|(one, _)| one.clone()).collect())
        };
        Self(self.items().rev().map(turn).collect())
    }

    /// Removes the items that are not `wanted`. An item that has waited for a removed one waits for what that awaited.
    pub fn retain(&mut self, wanted: impl Fn(&T) -> bool) {
        while let Some(index) = self.0.iter().position(|(item, _)| !wanted(item)) {
            let (removed, inherited) = self.0.remove(index);
            for (_, awaited) in &mut self.0 {
                if awaited.remove(&removed) {
                    awaited.extend(inherited.iter().cloned());
                }
            }
        }
    }

    pub fn items(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.0.iter().map(|(item, _)| item)
    }

    /// Returns the items that `item` waits for.
    pub fn awaited_by(&self, item: &T) -> impl Iterator<Item = &T> + use<'_, T> {
        let found = self.0.iter().find(|(one, _)| one == item);
        found.into_iter().flat_map(|(_, awaited)| awaited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads items such as `a<bc`, which needs `b` and `c`.
    fn order(text: &str) -> Order<char> {
        let words = || text.split(' ');
        let items = words().filter_map(|word| word.chars().next());
        Order::new(items.collect(), |item| {
            let word = words().filter(|word| word.starts_with(*item));
            word.flat_map(|word| word.chars().skip(2)).collect()
        })
    }

    fn text(order: &Order<char>) -> String {
        let word = |item| format!("{item}<{}", String::from_iter(order.awaited_by(item)));
        Vec::from_iter(order.items().map(word)).join(" ")
    }

    #[test]
    fn an_item_follows_its_needs_and_ties_keep_their_order() {
        let order = order("a<cx b c<d d");
        assert_eq!(text(&order), "b< d< c<d a<c");
        assert_eq!(text(&order.reversed()), "a< c<a d<c b<");
        assert_eq!(text(&order.one_at_a_time()), "b< d<b c<d a<c");
    }

    #[test]
    fn a_circle_is_cut() {
        assert_eq!(text(&order("a<b b<a c<c")), "c< a< b<a");
    }

    #[test]
    fn a_removed_item_still_orders_its_neighbours() {
        let mut order = order("a b<a c<b");
        order.retain(|item| *item != 'b');
        assert_eq!(text(&order), "a< c<a");
    }
}
