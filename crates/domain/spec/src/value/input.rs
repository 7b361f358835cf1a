//! Deserialises a configuration into a `Declared…` struct. The provider and the converter each translate their own
//! values to [`Input`] first.

use std::collections::BTreeMap;

use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Error as _, IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer};

use super::given::Given;
use super::line;

/// A value of a configuration. It has no `Debug`, because a text may be a secret.
pub enum Input<'a> {
    Null,
    Unknown,
    Flag(bool),
    Number(u64),
    Text(&'a str),
    List(Vec<Input<'a>>),
    /// A map or an object.
    Map(BTreeMap<&'a str, Input<'a>>),
}

impl Input<'_> {
    /// Deserialises an object into a struct, matching attributes to fields by name. All fields of an unknown object are
    /// unknown.
    pub fn read<T: DeserializeOwned + Default>(&self) -> T {
        T::deserialize(self).unwrap_or_default()
    }
}

/// A value of the wrong type counts as unknown, so the checks skip it. OpenTofu refuses it before the provider sees it.
impl<'de, T: Deserialize<'de>> Deserialize<'de> for Given<T> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        Ok(match Option::deserialize(input) {
            Ok(Some(value)) => Given::Known(value),
            Ok(None) => Given::Absent,
            Err(_) => Given::Unknown,
        })
    }
}

/// Reads a one-line string without the white space and the byte order mark that `file()` may include.
pub fn one_line<'de, D: Deserializer<'de>>(input: D) -> Result<Given<String>, D::Error> {
    Ok(Given::<String>::deserialize(input)?.map(|text| line::trim(&text).to_owned()))
}

/// Reads a map without its null elements, so that `var.keep ? { … } : null` can omit one.
pub fn without_nulls<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    input: D,
) -> Result<Given<BTreeMap<String, Given<T>>>, D::Error> {
    let mut given = Given::<BTreeMap<String, Given<T>>>::deserialize(input)?;
    if let Given::Known(map) = &mut given {
        map.retain(|_, element| element.is_set());
    }
    Ok(given)
}

impl<'de> Deserializer<'de> for &Input<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self {
            Input::Null | Input::Unknown => Err(Error::custom("no value")),
            Input::Flag(flag) => visitor.visit_bool(*flag),
            Input::Number(number) => visitor.visit_u64(*number),
            Input::Text(text) => visitor.visit_str(text),
            Input::List(items) => visitor.visit_seq(SeqDeserializer::new(items.iter())),
            Input::Map(members) => visitor.visit_map(MapDeserializer::new(
                members.iter().map(|(name, member)| (*name, member)),
            )),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self {
            Input::Null => visitor.visit_none(),
            Input::Unknown => Err(Error::custom("unknown")),
            _ => visitor.visit_some(self),
        }
    }

    /// Converts a number or a boolean to a string, as OpenTofu does.
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self {
            Input::Flag(flag) => visitor.visit_string(flag.to_string()),
            Input::Number(number) => visitor.visit_string(number.to_string()),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self {
            Input::Null | Input::Unknown => visitor.visit_map(MapDeserializer::new(
                fields.iter().map(|name| (*name, self)),
            )),
            _ => self.deserialize_any(visitor),
        }
    }

    /// `Given<()>` only asks whether an attribute is set.
    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str bytes byte_buf
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier
    }
}

impl IntoDeserializer<'_> for &Input<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default)]
    struct Sample {
        name: Given<String>,
        #[serde(deserialize_with = "one_line")]
        key: Given<String>,
        #[serde(deserialize_with = "without_nulls")]
        ports: Given<BTreeMap<String, Given<u64>>>,
    }

    fn map<const N: usize>(members: [(&'static str, Input<'static>); N]) -> Input<'static> {
        Input::Map(members.into())
    }

    #[test]
    fn a_field_is_absent_unknown_or_known_like_its_attribute() {
        for (name, expected) in [
            (Input::Null, Given::Absent),
            (Input::Unknown, Given::Unknown),
            (Input::List(Vec::new()), Given::Unknown),
            (Input::Text(" a\n"), Given::Known(" a\n".to_owned())),
            (Input::Number(2), Given::Known("2".to_owned())),
        ] {
            let sample: Sample = map([("name", name), ("other", Input::Unknown)]).read();
            assert_eq!((sample.name, sample.key), (expected, Given::Absent));
        }
        assert_eq!(Input::Null.read::<Sample>(), Sample::default());
        assert_eq!(Input::Unknown.read::<Sample>().ports, Given::Unknown);
    }

    #[test]
    fn a_line_is_trimmed_and_a_null_element_is_dropped() {
        let ports = map([("a", Input::Null), ("b", Input::Unknown)]);
        let sample: Sample = map([("key", Input::Text("\u{feff}k\r\n")), ("ports", ports)]).read();
        assert_eq!(sample.key, Given::Known("k".to_owned()));
        assert_eq!(
            sample.ports,
            Given::Known([("b".to_owned(), Given::Unknown)].into())
        );
    }
}
