//! Divides a long run among several machines, or into parts that run one after another.

use std::str::FromStr;

use anyhow::{Context as _, Error, Result};

/// One of several shares of a list. `2/8` is the second of eight.
#[derive(Clone, Copy, Debug)]
pub struct Shard {
    number: usize,
    count: usize,
}

impl Shard {
    pub const WHOLE: Shard = Shard {
        number: 1,
        count: 1,
    };

    /// Returns this shard's items. The shards take turns, so they get similar shares of a sorted list.
    pub fn select<T>(self, items: Vec<T>) -> impl Iterator<Item = T> {
        items.into_iter().skip(self.number - 1).step_by(self.count)
    }
}

impl FromStr for Shard {
    type Err = Error;

    fn from_str(text: &str) -> Result<Shard> {
        text.split_once('/')
            .and_then(|(number, count)| number.parse().ok().zip(count.parse().ok()))
            .map(|(number, count)| Shard { number, count })
            .filter(|shard| (1..=shard.count).contains(&shard.number))
            .with_context(|| format!("{text} is no shard; write 2/8 for the second of eight"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_item_is_in_one_shard() {
        let shares = ["1/3", "2/3", "3/3"].map(|text| {
            let shard: Shard = text.parse().expect("a shard");
            Vec::from_iter(shard.select(vec![1, 2, 3, 4, 5]))
        });
        assert_eq!(shares, [vec![1, 4], vec![2, 5], vec![3]]);
    }

    #[test]
    fn a_shard_that_does_not_exist_is_refused() {
        for text in ["0/3", "4/3", "1/0", "3", "a/b"] {
            text.parse::<Shard>().expect_err(text);
        }
    }
}
