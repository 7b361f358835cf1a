//! The `normalize_mac` function: formats a MAC address in lower case with colons.

use domain_spec::value::mac::{self, Mac};
use tfplugin::{Function, FunctionError, Parameter, Signature, Type, Value};

pub(crate) struct NormalizeMac;

impl Function for NormalizeMac {
    fn signature(&self) -> Signature {
        Signature::new(
            "Formats a MAC address in lower case with colons.",
            Type::String,
        )
        .describe(
            "Formats the MAC address of a network card as `52:54:00:00:00:0a`, so that you can compare machine lists \
             from different sources and use the addresses as keys. The input may have colons, hyphens, dots \
             (`5254.0000.000a`) or no separators, in lower or upper case.\n\nThe function refuses all zeros, the \
             broadcast address, and multicast \
             addresses.\n\n```terraform\nprovider::homelab::normalize_mac(\"52-54-00-00-00-0A\") # \
             \"52:54:00:00:00:0a\"\n```",
        )
        .parameter(Parameter::new(
            "mac",
            Type::String,
            "The MAC address, in any common format.",
        ))
    }

    fn call(&self, arguments: Vec<Value>) -> Result<Value, FunctionError> {
        let text = arguments
            .first()
            .and_then(Value::as_str)
            .unwrap_or_default();
        match Mac::parse(text) {
            Ok(mac) => Ok(mac.to_string().into()),
            Err(error) => Err(FunctionError::at(0, mac::error_message(text, &error))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_valid_and_rejects_short_addresses() {
        let call = |text: &str| NormalizeMac.call(vec![text.into()]);
        assert_eq!(call("5254.00AB.CD0E"), Ok(Value::from("52:54:00:ab:cd:0e")));
        let error = call("52:54:00:ab:cd").expect_err("a byte is missing");
        assert_eq!(error.argument, Some(0));
        assert!(error.message.contains("10 hexadecimal digits"), "{error}");
    }
}
