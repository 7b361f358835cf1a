//! The `label` function, which builds a text for a box: `provider::toy::label("kitchen", null, "cups", "plates")`.

use tfplugin::{Function, FunctionError, Parameter, Signature, Type, Value};

pub(crate) struct Label;

/// The maximum length of a label, in characters.
const LONGEST: usize = 60;

impl Function for Label {
    fn signature(&self) -> Signature {
        Signature::new("Writes a label.", Type::String)
            .describe("Joins a room name and the contents of a box into one line.")
            .parameter(Parameter::new(
                "room",
                Type::String,
                "The room that the box belongs in.",
            ))
            .parameter(
                Parameter::new(
                    "separator",
                    Type::String,
                    "The separator between items. Null means `, `.",
                )
                .allow_null(),
            )
            .variadic(Parameter::new(
                "things",
                Type::String,
                "The items in the box.",
            ))
    }

    fn call(&self, arguments: Vec<Value>) -> Result<Value, FunctionError> {
        let texts: Vec<Option<&str>> = arguments.iter().map(Value::as_str).collect();
        let [room, separator, things @ ..] = texts.as_slice() else {
            return Err(FunctionError::new("A label needs a room."));
        };
        let room = room.unwrap_or_default();
        if room.is_empty() {
            return Err(FunctionError::at(0, "The room must not be empty."));
        }
        // Lets tests check that `tfplugin` turns a panic into a function error.
        assert!(room != "panic", "the label is cursed");
        let things: Vec<&str> = things.iter().flatten().copied().collect();
        let label = format!("{room}: {}", things.join(separator.unwrap_or(", ")));
        if label.chars().count() > LONGEST {
            let last = arguments.len() - 1;
            let message = format!("The label would be longer than {LONGEST} characters.");
            return Err(FunctionError::at(last, message));
        }
        Ok(label.into())
    }
}
