//! Writes the stack of a project, or the one of several projects that share a volume.

use crate::TfFile;
use crate::hcl::{self, Block, Expr, Object, identifier};
use crate::report::Location;

pub(super) const MEMBER: &str = "In a cluster, it must name the member that has the folders, devices and addresses that the apps use.";

/// What one or more projects ask of their stack.
#[derive(Debug)]
pub(super) struct Stack {
    pub(super) name: String,
    pub(super) projects: Vec<String>,
    /// The first setting that only one member can satisfy.
    pub(super) member_setting: Option<Location>,
    /// The variable for the member.
    pub(super) member: Option<Expr>,
    /// The variables that `isolated` needs. `None` if the stack can't be isolated.
    pub(super) addresses: Option<Vec<String>>,
    pub(super) volumes: Vec<String>,
    /// The attributes for snapshots and backups.
    pub(super) protection: Vec<(&'static str, Expr)>,
}

pub(super) fn file_name(stack: &str) -> String {
    format!("stack_{}.tf", identifier(stack))
}

impl Stack {
    pub(super) fn into_block(self) -> Block {
        let mut body = Object::default().with("name", self.name.as_str());
        if let Some(member) = self.member {
            body.set("member", member);
        }
        match self.addresses.as_deref() {
            Some([]) => {
                body.set("isolated", true);
            }
            Some(addresses) => {
                let are_set = addresses.join(" != null && ") + " != null";
                body.set("isolated", Expr::Code(are_set));
            }
            None => {}
        }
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
        block.comments.push(String::from(
            "The apps run on one member and reach each other by name. Other apps need a `service` or a private network."
        ));
        block
    }

    pub(super) fn merge(mut self, other: Self) -> Self {
        self.projects.extend(other.projects);
        self.volumes.extend(other.volumes);
        self.protection.extend(other.protection);
        self.member_setting = self.member_setting.or(other.member_setting);
        self.member = self.member.or(other.member);
        self.addresses = self.addresses.zip(other.addresses).map(|(mut all, more)| {
            all.extend(more);
            all
        });
        self
    }

    /// Returns the file of a joint stack.
    pub(super) fn into_file(self) -> TfFile {
        let (name, projects) = (file_name(&self.name), self.projects.join(", "));
        let mut stack = self.into_block();
        stack.comments.insert(
            0,
            format!(
                "These projects share volumes or the network of an app: {projects}. The converter never changes this file."
            ),
        );
        hcl::file(&name, &[stack])
    }
}
