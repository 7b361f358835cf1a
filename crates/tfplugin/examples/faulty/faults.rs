//! Dispatches each RPC response to the function that injects the selected fault.

mod others;
mod plan;
mod state;

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use prost::{DecodeError, Message};

use crate::wire::{
    AttributePath, Diagnostic, attribute_path::Step, attribute_path::step::Selector,
};

/// The fault that this process injects, and the state that it keeps between calls.
pub(crate) struct Faults {
    fault: String,
    memory: Mutex<Memory>,
}

#[derive(Default)]
struct Memory {
    configured: bool,
    calls: u64,
    /// The states of destroyed resources and the private data of closed ephemeral resources.
    gone: BTreeSet<Vec<u8>>,
}

impl Faults {
    pub(crate) fn new(fault: String) -> Faults {
        Faults {
            fault,
            memory: Mutex::default(),
        }
    }

    /// Returns the response to an RPC, corrupted if the selected fault applies to this RPC.
    pub(crate) fn damage(
        &self,
        call: &str,
        request: &[u8],
        answer: &[u8],
    ) -> Result<Vec<u8>, DecodeError> {
        let fault = self.fault.as_str();
        let mut memory = self.memory.lock().unwrap_or_else(PoisonError::into_inner);
        memory.calls += 1;
        match call {
            "PlanResourceChange" => edit_response(request, answer, |request, answer| {
                plan::damage(fault, request, answer, &memory);
            }),
            "ApplyResourceChange" => edit_response(request, answer, |request, answer| {
                state::apply(fault, request, answer, &mut memory);
            }),
            "ReadResource" => edit_response(request, answer, |request, answer| {
                state::read(fault, request, answer);
            }),
            "UpgradeResourceState" => edit_response(request, answer, |request, answer| {
                state::upgrade(fault, request, answer);
            }),
            "ValidateResourceConfig" => edit_response(request, answer, |request, answer| {
                others::validate(fault, request, answer, &memory);
            }),
            "ConfigureProvider" => edit_response(request, answer, |request, answer| {
                memory.configured = true;
                others::configure(fault, request, answer);
            }),
            "GetProviderSchema" => edit_response(request, answer, |_: &(), answer| {
                others::schema(fault, answer);
            }),
            "GetMetadata" => edit_response(request, answer, |_: &(), answer| {
                others::metadata(fault, answer);
            }),
            "ReadDataSource" => edit_response(request, answer, |_: &(), answer| {
                others::read_data(fault, answer);
            }),
            "OpenEphemeralResource" => edit_response(request, answer, |_: &(), answer| {
                others::open(fault, answer);
            }),
            "CloseEphemeralResource" => edit_response(request, answer, |request, answer| {
                others::close(fault, request, answer, &mut memory);
            }),
            "CallFunction" => edit_response(request, answer, |_: &(), answer| {
                others::call(fault, answer, &memory);
            }),
            _ => Ok(answer.to_vec()),
        }
    }
}

fn edit_response<Q: Message + Default, A: Message + Default>(
    request: &[u8],
    answer: &[u8],
    damage: impl FnOnce(&Q, &mut A),
) -> Result<Vec<u8>, DecodeError> {
    let (request, mut answer) = (Q::decode(request)?, A::decode(answer)?);
    damage(&request, &mut answer);
    Ok(answer.encode_to_vec())
}

fn error(summary: &str) -> Diagnostic {
    Diagnostic {
        severity: 1,
        summary: summary.to_owned(),
        ..Diagnostic::default()
    }
}

fn warning(detail: String) -> Diagnostic {
    Diagnostic {
        severity: 2,
        summary: "Injected warning".to_owned(),
        detail,
        ..Diagnostic::default()
    }
}

fn path<const N: usize>(steps: [Selector; N]) -> AttributePath {
    let steps = steps.map(|selector| Step {
        selector: Some(selector),
    });
    AttributePath {
        steps: steps.into(),
    }
}
