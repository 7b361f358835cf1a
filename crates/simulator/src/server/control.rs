//! What a test does to the machines themselves, and by hand to what runs on them.

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, Method, Uri};
use serde_json::Value;

use super::call::Call;
use super::{Incus, instance, member, route};

/// The machines below a server.
#[derive(Clone)]
pub struct Control(pub(super) Arc<Incus>);

impl Control {
    /// The network loses a member. What runs there goes on.
    pub fn cut_off(&self, member: &str) {
        member::cut_off(&self.0, member, true);
    }

    /// A member loses its power. What ran there has ended.
    pub fn power_off(&self, member: &str) {
        member::cut_off(&self.0, member, false);
    }

    /// A member answers again. After a loss of power it starts what ran before.
    pub fn bring_back(&self, member: &str) {
        member::come_back(&self.0, member);
    }

    /// The next list omits the instances of a member, as it can while they move.
    pub fn omit_from_next_list(&self, member: &str) {
        self.0.state().omitted = Some(member.to_owned());
    }

    /// An instance of the default project ends by itself.
    pub fn crash(&self, name: &str) {
        instance::power::crash(&self.0, &("default".to_owned(), name.to_owned()), "crashed");
    }

    /// The names of all members.
    pub fn members(&self) -> Vec<String> {
        let state = self.0.state();
        let members = state.members.iter();
        members.map(|member| member.name.clone()).collect()
    }

    /// Whether a member answers.
    pub fn answers(&self, member: &str) -> bool {
        self.0.state().answers(member)
    }

    /// A list of all instances as they really are, also on members that do not answer.
    pub fn instances(&self) -> Bytes {
        instance::truth(&self.0)
    }
    /// Sends a request such as `DELETE /1.0/instances/web`, and follows what it begins to its end. The answer is nothing if
    /// this is no request.
    pub async fn ask(&self, line: &str, body: &Value) -> Value {
        let (method, address) = line.split_once(' ').unwrap_or_default();
        let answer = self.answer(method, address, body).await;
        match answer["operation"].as_str().unwrap_or_default() {
            "" => answer,
            operation => {
                let path = operation.split('?').next().unwrap_or_default();
                let wait = format!("{path}/wait");
                self.answer("GET", &wait, &Value::Null).await
            }
        }
    }

    async fn answer(&self, method: &str, address: &str, body: &Value) -> Value {
        let (Ok(method), Ok(uri)) = (method.parse::<Method>(), address.parse::<Uri>()) else {
            return Value::Null;
        };
        let call = Call::new(&method, &uri, HeaderMap::new(), body.to_string().into());
        let answer = route::answer(&self.0, &call).await;
        serde_json::from_slice(&answer.body).unwrap_or_default()
    }
}
