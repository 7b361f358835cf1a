//! Repeats the toy provider's scenarios under Terraform, each in its own workspace.

use anyhow::{Context as _, Result};

use super::{ToyFixture, functions, kinds, processes, secrets, slow, states, unknowns};
use crate::scenario::Context;

pub(super) fn hosts(context: &Context) -> Result<()> {
    let programs = context.with_terraform()?;
    let room = |name: &str| ToyFixture::under(&programs, name);
    functions::called(&room("functions")?).context("functions")?;
    kinds::converge(&room("kinds")?).context("kinds of attributes")?;
    secrets::stored_nowhere(room("ephemeral")?).context("ephemeral values")?;
    unknowns::applied(&room("unknowns")?).context("unknown values in attributes")?;
    states::imported_by_name(&room("import")?).context("import")?;
    states::moved(&room("moved")?).context("moved")?;
    states::upgraded(&room("upgrade")?).context("upgrade")?;
    processes::configured_late(&room("late")?).context("a provider configured late")?;
    slow::interrupted(&room("slow")?).context("Ctrl-C")
}
