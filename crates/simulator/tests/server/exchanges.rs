//! Replays recorded requests against the simulator, and compares the responses with those of a real Incus. The
//! acceptance suite sends the same requests to a real Incus.
//!
//! A response may have more map keys than the recording. `{v1}` stands for the fingerprint of the image `app/v1`,
//! `{operation}` for the latest operation, and `{network}` for a bridge whose addresses start with `{subnet}`.

use serde::Deserialize;
use serde_json::{Value, json};
use simulator::server::Options;

use crate::fixture::{Response, TestServer, serve};

#[derive(Deserialize)]
struct Exchange {
    about: String,
    request: String,
    #[serde(default)]
    headers: std::collections::BTreeMap<String, String>,
    body: Option<Value>,
    content: Option<String>,
    answer: Value,
    end: Option<Value>,
}

#[test]
fn it_answers_as_incus_does() {
    let served = serve(&Options::default());
    let v1 = served.image("app/v1", &[("description", "app v1")], "rootfs/");
    let exchanges = include_str!("../../exchanges.json")
        .replace("{v1}", &v1)
        .replace("{network}", "incusbr0")
        .replace("{subnet}", "192.0.2");
    let exchanges: Vec<Exchange> = serde_json::from_str(&exchanges).expect("exchanges");
    let mut operation = String::new();
    let mut wrong = Vec::new();
    for exchange in &exchanges {
        let fill = |text: &str| text.replace("{operation}", &operation);
        let request = fill(&exchange.request);
        let answer = send(&served, exchange, &request);
        let document = document(&answer);
        let end = exchange.end.as_ref().map(|end| {
            let ended = served.end_of(&answer);
            (end, ended)
        });
        if let Some(begun) = document["operation"]
            .as_str()
            .filter(|text| !text.is_empty())
        {
            let begun = begun.trim_start_matches("/1.0/operations/");
            operation = begun.split('?').next().unwrap_or(begun).to_owned();
        }
        let mut judge = |wanted: &Value, given: &Value| {
            let wanted = wanted.to_string().replace("{operation}", &operation);
            let wanted: Value = serde_json::from_str(&wanted).expect("still JSON");
            if let Some(path) = difference(&wanted, given) {
                wrong.push(format!("{} {request}\n  {path}\n  {given}", exchange.about));
            }
        };
        judge(&exchange.answer, &document);
        if let Some((wanted, mut given)) = end {
            given["status"] = json!(200);
            judge(wanted, &given);
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

fn send(served: &TestServer, exchange: &Exchange, request: &str) -> Response {
    match (&exchange.body, &exchange.content) {
        (Some(body), _) => served.json(request, body),
        (None, content) => {
            let headers: Vec<_> = exchange.headers.clone().into_iter().collect();
            let content = content.clone().unwrap_or_default();
            served.ask(request, &headers, content.as_bytes())
        }
    }
}

/// Converts a response to the recorded form: the JSON envelope or raw content, plus the status, location and file
/// headers.
fn document(answer: &Response) -> Value {
    let mut document = match serde_json::from_str::<Value>(&answer.content) {
        Ok(envelope) if envelope.is_object() => envelope,
        _ => json!({ "content": answer.content }),
    };
    document["status"] = json!(answer.status);
    if answer.status == 201 {
        document["location"] = json!(answer.header("location"));
    }
    for name in ["x-incus-type", "x-incus-mode", "x-incus-uid"] {
        document["headers"][name] = json!(answer.header(name));
    }
    document
}

/// Describes where `given` first differs from `wanted`, with both values. Ignores extra map keys in `given`.
fn difference(wanted: &Value, given: &Value) -> Option<String> {
    let below = |name: String, found: Option<String>| found.map(|path| format!("{name}.{path}"));
    match (wanted, given) {
        (Value::Object(wanted), Value::Object(given)) => wanted.iter().find_map(|(key, value)| {
            let given = given.get(key).unwrap_or(&Value::Null);
            below(key.clone(), difference(value, given))
        }),
        (Value::Array(wanted), Value::Array(given)) if wanted.len() == given.len() => {
            let mut pairs = wanted.iter().zip(given).enumerate();
            pairs.find_map(|(index, (wanted, given))| {
                below(index.to_string(), difference(wanted, given))
            })
        }
        _ if wanted == given => None,
        _ => Some(format!("is {given}, not {wanted}")),
    }
}
