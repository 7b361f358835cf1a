//! Writes the stack of a project, or the one of several projects that share a volume.

use super::context::Context;
use super::grouping::JointStack;
use super::network::{Existing, ExistingStack};
use crate::TfFile;
use crate::hcl::{self, Block, Expr, Object, identifier};
use crate::report::{Location, Severity};

pub(super) const MEMBER: &str = "In a cluster, it must name the member that has the folders, devices and addresses that the apps use.";

/// What one or more projects ask of their stack.
#[derive(Debug)]
pub(super) struct Stack {
    pub(super) name: String,
    pub(super) projects: Vec<String>,
    /// The first setting that only one member can satisfy.
    pub(super) member_setting: Option<Location>,
    /// The variables that `isolated` needs. `None` if the stack can't be isolated.
    pub(super) addresses: Option<Vec<String>>,
    pub(super) volumes: Vec<String>,
    /// The attributes for snapshots and backups.
    pub(super) protection: Vec<(&'static str, Expr)>,
}

/// Returns the address of the resource.
pub(super) fn address(context: &Context<'_>) -> String {
    let existing = context
        .joint_stack()
        .and_then(|joint| Existing::of(context).stacks.get(&joint.name));
    let label = existing.map_or_else(
        || identifier(context.stack_name()),
        |stack| stack.label.clone(),
    );
    format!("homelab_stack.{label}")
}

pub(super) fn file_name(stack: &str) -> String {
    format!("stack_{}.tf", identifier(stack))
}

impl Stack {
    pub(super) fn into_block(self, member: Option<Expr>) -> Block {
        let mut body = Object::default().with("name", self.name.as_str());
        if let Some(member) = member {
            body.set("member", member);
        }
        let others = match self.addresses.as_deref() {
            Some([]) => {
                body.set("isolated", true);
                "Other apps need a private network for that."
            }
            Some(addresses) => {
                body.set(
                    "isolated",
                    Expr::Code(addresses.join(" != null && ") + " != null"),
                );
                "Until you set the variables that `isolated` names, other instances and the LAN can reach them too."
            }
            None => "Unlike in Compose, other instances on that member can reach them too.",
        };
        for volume in &self.volumes {
            body.child("volumes").set(volume, Object::default());
        }
        for (key, value) in self.protection {
            body.set(key, value);
        }
        let mut block = Block::new(
            "resource",
            &["homelab_stack", &identifier(&self.name)],
            body,
        );
        block.comments.push(format!(
            "The apps run on one member and reach each other by name. {others}"
        ));
        block
    }

    /// Hands a project's part of a joint stack to the run, and reports what changes for the project.
    pub(super) fn join(self, joint: &JointStack, context: &mut Context<'_>) {
        let (name, file) = (&self.name, Location::of_file(&context.options.file));
        context.report.warn(&file, format!("The project joins the stack {name}, because it shares a volume or the network of an app with other projects. All apps there reach each other on any port. They also move and restore together."));
        if let Some(other) = joint
            .opened_by
            .as_ref()
            .filter(|_| !context.exports.needs.prevents_isolation)
        {
            context.report.warn(&file, format!("The stack {name} can't be isolated, because of the project {other}. So other instances on its member reach the unpublished ports of this project."));
        }
        if let Some(existing) = Existing::of(context).stacks.get(name) {
            return self.report_missing(existing, &file, context);
        }
        if let Some(location) = &self.member_setting {
            context.report.todo(
                location,
                format!("Check the variable `{}`. {MEMBER}", self.member_variable()),
            );
        }
        context.exports.stack = Some(self);
    }

    /// The converter changes no stack of an earlier run, so the user must add what the project needs.
    fn report_missing(&self, existing: &ExistingStack, file: &Location, context: &mut Context<'_>) {
        let (name, report) = (&self.name, &mut context.report);
        for volume in self
            .volumes
            .iter()
            .filter(|one| !existing.volumes.contains(*one))
        {
            report.add_urgent(Severity::Warning, file, format!("Add `\"{volume}\" = {{}}` to `volumes` of the stack {name}. The project needs that volume too."));
        }
        if let Some(location) = &self.member_setting {
            report.todo(
                location,
                format!("Check `member` of the stack {name}. {MEMBER}"),
            );
        }
        match &self.addresses {
            Some(addresses) if existing.may_be_isolated => {
                for address in addresses {
                    report.add_urgent(Severity::Todo, file, format!("Set the variable `{}` to a free IPv4 address of your LAN, if the stack {name} is isolated.", address.trim_start_matches("var.")));
                }
            }
            Some(_) => report.warn(file, format!("The stack {name} isn't isolated. So other instances on its member reach the unpublished ports of this project.")),
            None => {}
        }
    }

    pub(super) fn merge(mut self, other: Self) -> Self {
        self.projects.extend(other.projects);
        self.volumes.extend(other.volumes);
        self.protection.extend(other.protection);
        self.member_setting = self.member_setting.or(other.member_setting);
        self.addresses = self.addresses.zip(other.addresses).map(|(mut all, more)| {
            all.extend(more);
            all
        });
        self
    }

    /// Returns the file of a joint stack.
    pub(super) fn into_file(self) -> TfFile {
        let (name, projects) = (file_name(&self.name), self.projects.join(", "));
        let member = self
            .member_setting
            .is_some()
            .then(|| self.member_variable());
        let variable = member.as_ref().map(|member| {
            let body = Object::default()
                .with("type", Expr::code("string"))
                .with("description", MEMBER)
                .with("default", Expr::code("null"));
            Block::new("variable", &[member], body)
        });
        let mut stack = self.into_block(member.map(|member| Expr::Code(format!("var.{member}"))));
        stack.comments.insert(
            0,
            format!(
                "These projects share volumes or the network of an app: {projects}. The converter never changes this file."
            ),
        );
        hcl::file(&name, &Vec::from_iter(variable.into_iter().chain([stack])))
    }

    fn member_variable(&self) -> String {
        format!("{}_member", identifier(&self.name))
    }
}
