//! The attributes that say what the agent may do by itself.

use tfplugin::{Attribute, Type};

use crate::given::{validate_no_nulls, validate_whole};

pub(super) fn agent_attributes() -> [Attribute; 12] {
    [
        Attribute::bool("rebalance").optional().describe(
            "Whether the agent spreads the replicas of stateless apps that share a member; type `agent` only. It moves \
             one replica at a time, to a member with at least two fewer replicas of the app. It skips apps that have a \
             `service` without an `address`, because their endpoints would change.",
        ),
        Attribute::string("joiner_certificate").optional().describe(
            "The certificate that the seeds of joining machines trust, in PEM form; type `agent` only. With it and \
             `joiner_key_wo`, the agent joins the members that have `wait = false`.",
        ),
        Attribute::string("joiner_key_wo").optional().write_only().describe(
            "The private key of `joiner_certificate`. The provider stores it in the fleet project, and refuses its own \
             key. Without `joiner_certificate` the key is neither stored nor used.",
        ),
        Attribute::number("joiner_key_wo_version")
            .optional()
            .validate(validate_whole)
            .describe("The version of `joiner_key_wo`: raise this number when the key changes."),
        Attribute::bool("discover").optional().describe(
            "Whether the agent searches its member's subnet, a /22 at most, for a waiting machine that hasn't answered \
             at its declared address for five minutes; type `agent` only. The machine must have the declared name and \
             trust `joiner_certificate`.",
        ),
        Attribute::single("maintenance", window_attributes())
            .optional()
            .describe("The times at which the agent may begin an automatic update of an app, or a reboot for `reboot_members`; type \
             `agent` only. Without it, updates begin at any time."),
        Attribute::bool("reboot_members").optional().describe(
            "Whether the agent reboots the IncusOS members that have installed an update, one at a time and during \
             `maintenance`; type `agent` only.",
        ),
Attribute::string("image_check_interval").optional().describe("The time between two lookups of each image with `track = \"auto\"`; type `agent` only. `1h` if unset, and at least `10s`."),
Attribute::single("notify_wo", receiver_attributes()).optional().write_only().describe("Where the agent sends notifications and its heartbeat; type `agent` only. `homelabctl notify-test` sends one message."),
Attribute::number("notify_wo_version").optional().validate(validate_whole).describe("The version of `notify_wo`: raise this number when one of its values changes."),
Attribute::single("status_page", [Attribute::number("port").optional().validate(validate_whole).describe("The port on every address of each member; `9440` if unset."),
            Attribute::list("hosts", Type::String).optional().validate(validate_no_nulls).describe(
                "The host names to which the page answers, besides IP addresses; `[]` for addresses only. If unset, those are the \
                 names of the members and `localhost`.",
            )]).optional().describe(
            "Makes every member serve a status page, `/status.json` and `/metrics`; type `agent` only. Everyone who \
             reaches the port can read them, without a login."),
        Attribute::single("console", console_attributes()).optional().describe(
            "Makes every member serve the console over TLS; type `agent` only. It answers only to a key, which `homelabctl console \
             link` creates.",
        ),
    ]
}

fn console_attributes() -> [Attribute; 3] {
    [
        Attribute::number("port").optional().validate(validate_whole).describe("The port on every address of each member; `9441` if unset."),
        Attribute::list("hosts", Type::String).optional().validate(validate_no_nulls).describe(
            "The host names to which the console answers, besides IP addresses, the names of the members and `localhost`.",
        ),
        Attribute::bool("exec").optional().describe(
            "Whether keys with the role `exec` may run commands in apps and on devices; `false` if unset. Such a command can read \
             the secrets and the data of its app.",
        ),
    ]
}

fn window_attributes() -> [Attribute; 4] {
    [
        Attribute::list("days", Type::String).optional().describe(
            "The days on which the window opens, such as `[\"Saturday\", \"Sunday\"]`; every day if unset.",
        ),
        Attribute::string("from").required().describe("The time at which the window opens, such as `03:00`."),
        Attribute::string("to").required().describe(
            "The time at which the window closes. A time before `from` is on the next day.",
        ),
        Attribute::string("timezone").optional().describe("A time zone such as `Europe/Vienna`; `UTC` if unset."),
    ]
}

fn receiver_attributes() -> [Attribute; 4] {
    [("url", "The webhook that gets the messages, such as `https://ntfy.sh/TOPIC`."),
  ("format", "`json`, `ntfy` or `slack`, which Discord and Mattermost also take. If unset, it is `ntfy` for a host named \
             `ntfy.…`, `slack` for `hooks.slack.com` and `discord.com`, and else `json`."),
  ("token", "A bearer token for `url`."),
  ("heartbeat_url", "A URL that the acting agent requests every minute, so that a service outside notices a dead site."),
 ].map(|(name, description)| Attribute::string(name).optional().write_only().describe(description))
}
