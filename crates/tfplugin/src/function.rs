//! The trait for provider-defined functions, and their signatures and errors.

use crate::{Diagnostic, Type, Value};

/// A function, called in expressions as `provider::<provider>::<name>(…)`.
///
/// It must be pure and must work before the provider is configured. The protocol has no warnings for functions.
pub trait Function: Send + Sync + 'static {
    /// Returns the parameters and the return type.
    fn signature(&self) -> Signature;

    /// Computes the result. `arguments` holds one value per parameter, followed by the variadic arguments.
    ///
    /// An argument is null or contains unknown values only if its parameter allows that. OpenTofu shows an error to the
    /// author of the expression. A panic is reported as an error too.
    fn call(&self, arguments: Vec<Value>) -> Result<Value, FunctionError>;
}

/// The parameters, return type and documentation of a function.
///
/// ```
/// use tfplugin::{Parameter, Signature, Type};
/// let signature = Signature::new("Joins words.", Type::String)
///     .describe("Joins words with a separator.")
///     .parameter(Parameter::new("separator", Type::String, "The text between two words."))
///     .variadic(Parameter::new("words", Type::String, "The words."));
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Signature {
    /// A one-line summary.
    pub summary: String,
    /// The description, in Markdown.
    pub description: String,
    /// The deprecation message. If set, the function is deprecated.
    pub deprecation: Option<String>,
    /// The positional parameters.
    pub parameters: Vec<Parameter>,
    /// The parameter for any number of trailing arguments.
    pub variadic: Option<Parameter>,
    /// The return type.
    pub returns: Type,
}

impl Signature {
    /// Creates a signature without parameters.
    pub fn new(summary: impl Into<String>, returns: Type) -> Signature {
        Signature {
            summary: summary.into(),
            description: String::new(),
            deprecation: None,
            parameters: Vec::new(),
            variadic: None,
            returns,
        }
    }

    /// Sets the description, in Markdown.
    pub fn describe(mut self, description: impl Into<String>) -> Signature {
        self.description = description.into();
        self
    }

    /// Marks the function as deprecated. The message should name the replacement.
    pub fn deprecated(mut self, instead: impl Into<String>) -> Signature {
        self.deprecation = Some(instead.into());
        self
    }

    /// Adds a positional parameter.
    pub fn parameter(mut self, parameter: Parameter) -> Signature {
        self.parameters.push(parameter);
        self
    }

    /// Sets the parameter for any number of trailing arguments.
    pub fn variadic(mut self, parameter: Parameter) -> Signature {
        self.variadic = Some(parameter);
        self
    }

    /// Returns the parameter for the argument at this index.
    pub fn parameter_of(&self, argument: usize) -> Option<&Parameter> {
        self.parameters.get(argument).or(self.variadic.as_ref())
    }

    /// Returns all problems in the signature, such as missing descriptions and invalid names.
    pub fn check(&self) -> Vec<Diagnostic> {
        let mut faults = Vec::new();
        if self.summary.is_empty() || self.description.is_empty() {
            faults.push(Diagnostic::error("The function has no description"));
        }
        let mut names = Vec::new();
        for parameter in self.parameters.iter().chain(&self.variadic) {
            let name = parameter.name.as_str();
            if parameter.description.is_empty() {
                faults.push(Diagnostic::error("The parameter has no description").at(name));
            }
            if names.contains(&name) {
                faults.push(Diagnostic::error("Two parameters have the same name").at(name));
            }
            if !crate::schema_check::is_name(name) {
                faults.push(Diagnostic::error("The parameter's name is invalid").at(name));
            }
            names.push(name);
        }
        faults
    }
}

/// A function parameter.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// The name. Used only in documentation and messages, because arguments are positional.
    pub name: String,
    /// The type. OpenTofu converts the argument to it if possible.
    pub of: Type,
    /// The description, in Markdown.
    pub description: String,
    /// Whether the argument may be null. If not, null is an error and the function isn't called.
    pub allow_null: bool,
    /// Whether the argument may be unknown. If not, OpenTofu skips the call and treats the result as unknown.
    pub allow_unknown: bool,
}

impl Parameter {
    /// Creates a parameter that accepts only known, non-null values.
    pub fn new(name: impl Into<String>, of: Type, description: impl Into<String>) -> Parameter {
        Parameter {
            name: name.into(),
            of,
            description: description.into(),
            allow_null: false,
            allow_unknown: false,
        }
    }

    /// Allows null arguments.
    pub fn allow_null(mut self) -> Parameter {
        self.allow_null = true;
        self
    }

    /// Allows unknown arguments.
    pub fn allow_unknown(mut self) -> Parameter {
        self.allow_unknown = true;
        self
    }
}

/// An error from a function call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct FunctionError {
    /// The message for the author of the expression. Should say what is wrong and what is expected.
    pub message: String,
    /// The zero-based index of the invalid argument, counting variadic arguments too.
    pub argument: Option<usize>,
}

impl FunctionError {
    /// Creates an error about the whole call.
    pub fn new(message: impl Into<String>) -> FunctionError {
        FunctionError {
            message: message.into(),
            argument: None,
        }
    }

    /// Creates an error about the argument at this zero-based index.
    pub fn at(argument: usize, message: impl Into<String>) -> FunctionError {
        FunctionError {
            message: message.into(),
            argument: Some(argument),
        }
    }
}
