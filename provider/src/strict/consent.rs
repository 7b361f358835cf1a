//! `start_without`, by which an app or a stack accepts that it loses data. Only the configuration and the state have it.

use domain_spec::image::config::normalize_volume;
use tfplugin::{Attribute, Diagnostic, Type, Value};

use crate::given::validate_no_nulls;

pub(crate) const ATTRIBUTE: &str = "start_without";

/// `entries` is a sentence about what the resource can list.
pub(crate) fn attribute(entries: &str) -> Attribute {
    Attribute::list(ATTRIBUTE, Type::String).optional().validate(validate_no_nulls).describe(format!(
        "The data that an apply may leave behind in [strict mode](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-rollouts.md#strict-mode). {entries} \
         A change restarts nothing."
    ))
}

fn entries(config: &Value) -> impl Iterator<Item = &str> {
    let list = config.attr(ATTRIBUTE).as_list().unwrap_or_default();
    list.iter().filter_map(Value::as_str)
}

/// `data` is the name of a volume in Incus, or the path of a VOLUME.
pub(crate) fn is_given(config: &Value, data: &str) -> bool {
    entries(config).any(|one| one == data || one.starts_with('/') && normalize_volume(one) == data)
}

/// Returns the line of HCL that adds `more` to the present entries.
pub(crate) fn line(config: &Value, more: &[String]) -> String {
    let all = entries(config).chain(more.iter().map(String::as_str));
    format!(
        "{ATTRIBUTE} = [{}]",
        Vec::from_iter(all.map(quote)).join(", ")
    )
}

/// An image chooses its paths, so they must not become templates.
pub(crate) fn quote(text: &str) -> String {
    serde_json::Value::from(text)
        .to_string()
        .replace("${", "$${")
        .replace("%{", "%%{")
}

/// For a resource without changes. A volume's name or a file's path has done its work by then, and would cover the next loss too.
pub(crate) fn leftover_warning(config: &Value) -> Option<Diagnostic> {
    let names = Vec::from_iter(
        entries(config)
            .filter(|one| !one.starts_with('/') || !config.attr("files").attr(one).is_null())
            .map(quote),
    )
    .join(", ");
    (!names.is_empty()).then(|| {
        Diagnostic::warning(format!("`{ATTRIBUTE}` no longer needs {names}"))
            .detail(format!(
                "Remove {names} from it. Otherwise an apply accepts a later loss of that data too."
            ))
            .at(ATTRIBUTE)
    })
}
