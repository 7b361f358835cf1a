//! Gives each service the image of its container, so that a move upgrades nothing.

use crate::compose::options::Options;
use crate::report::Result;
use crate::yaml::{Node, Value};

/// Returns `document` with the pinned images in the place of `image` and `build`.
pub(super) fn pin_images(document: &Node, options: &Options) -> Result<Node> {
    let Some(services) = document.get("services") else {
        return Ok(document.clone());
    };
    let mut pinned = services.entries()?.to_vec();
    for (name, service) in &mut pinned {
        let Some(container) = options.container(name) else {
            continue;
        };
        let image = Node {
            value: Value::Scalar {
                text: container.image.replace('$', "$$").into(),
                is_plain: false,
            },
            location: service.get("image").unwrap_or(service).location.clone(),
            tag: None,
        };
        *service = service.without("build").with("image", image)?;
    }
    document.with("services", services.with_entries(pinned))
}
