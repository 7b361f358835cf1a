//! The `validate_fleet` function: lists conflicts between networks, machines and apps, for a `check` or a precondition.
//! An argument of the wrong shape fails the call instead of appearing in the list.

mod read;

use tfplugin::{Function, FunctionError, Parameter, Signature, Type, Value};

pub(crate) struct ValidateFleet;

impl Function for ValidateFleet {
    fn signature(&self) -> Signature {
        Signature::new(
            "Lists the conflicts between the networks, machines and apps of a fleet.",
            Type::list(Type::String),
        )
        .describe(
            "Lists all conflicts between the networks, machines and apps of a fleet. The list is empty if there are \
             none. A plan checks one resource at a time, so without this function most conflicts appear only during \
             the apply.\n\nThe function finds:\n\n- two networks, machines or apps with the same name\n- two machines \
             with the same MAC address (in any format), or with the same address in one network\n- no machine, or more \
             than one, with the role `bootstrap`\n- a machine whose `network` differs from the same-named entry of `networks`\n- \
             two per-node apps of the same type\n- apps whose workloads would have the same names, such as the second \
             replica of `web` and an app `web-1`\n- per-node apps whose name is too long when combined with a \
             machine's name\n- a `primary` that is not a machine\n- two apps that listen on the same host port \
             (`proxy` devices) and could run on the same member\n\nThe function skips unknown values. If they could \
             hide a conflict and no other conflict is found, the result is unknown until the \
             apply.\n\n```terraform\nlocals {\n  issues = provider::homelab::validate_fleet({\n    networks = \
             [homelab_network.lan, homelab_network.overlay]\n    machines = homelab_instance.node\n    apps     = { \
             web = homelab_app.web }\n  })\n}\n\ncheck \"fleet\" {\n  assert {\n    condition     = \
             length(local.issues) == 0\n    error_message = join(\"\\n\", local.issues)\n  }\n}\n```\n\nA `check` only \
             warns. To stop the plan, put the same condition into a `precondition`, for instance of an `output`.",
        )
        .parameter(
            Parameter::new(
                "fleet",
                Type::Dynamic,
                "An object with the optional attributes `networks`, `machines` and `apps`. Each is a map or a list of \
                 whole resources (`homelab_network`, `homelab_instance`, `homelab_app`) or of objects with the same \
                 attributes. The function reads `name`, `cidr` and `gateway` of a network; `name`, `mac`, `role`, \
                 `address` and `network` of a machine; and `name`, `type`, `replicas`, `primary`, `placement.group` \
                 and `workload.devices` of an app. An object without `name` uses its map key as its name.",
            )
            .allow_unknown(),
        )
    }

    fn call(&self, arguments: Vec<Value>) -> Result<Value, FunctionError> {
        let fleet = arguments.first().unwrap_or(&Value::Null);
        let fleet = read::fleet(fleet).map_err(|faults| FunctionError::at(0, faults.join("\n")))?;
        let verdict = domain_machines::install::conflicts::check(&fleet);
        if !verdict.listed || verdict.issues.is_empty() && !verdict.complete {
            return Ok(Value::Unknown);
        }
        let issues = verdict.issues.iter().map(ToString::to_string);
        Ok(Value::List(issues.map(Value::from).collect()))
    }
}

#[cfg(test)]
mod tests;
