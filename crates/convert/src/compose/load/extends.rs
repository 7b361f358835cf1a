//! Follows `extends`. A service of another file keeps that file's folder, and gets the variables of the extending file.

use std::path::{Path, PathBuf};

use super::origin::Origin;
use super::{Loader, MAX_DEPTH};
use crate::compose::merge::merge;
use crate::compose::paths::identity;
use crate::report::Result;
use crate::yaml::{Fields, Node};

impl Loader<'_, '_> {
    /// Returns `document`, in which each service has the settings of those that it extends.
    pub(super) fn extend(&mut self, document: &Node, origin: &Origin) -> Result<Node> {
        let Some(services) = document.get("services") else {
            return Ok(document.clone());
        };
        let mut extended = Vec::new();
        for (name, service) in services.entries()? {
            let mut whole = self.extend_service(service, services, origin.clone());
            let options = self.context.options;
            if options.skip.iter().any(|one| **one == **name) || options.lacks_container(name) {
                whole = whole.or_else(|_| Ok(service.clone()));
            }
            extended.extend(self.recover(whole)?.map(|whole| (name.clone(), whole)));
        }
        document.with("services", services.with_entries(extended))
    }

    fn extend_service(
        &mut self,
        service: &Node,
        siblings: &Node,
        mut origin: Origin,
    ) -> Result<Node> {
        let (mut base, mut siblings) = (service.clone(), siblings.clone());
        let (mut changes, mut seen, mut file) = (Vec::new(), Vec::new(), None);
        while let Some(extends) = base.get("extends") {
            let (name, path) = self.target(extends, &origin)?;
            if let Some(path) = path {
                let on_disk = self.on_disk(&path);
                file = Some(identity(self.context.options.files(), &on_disk));
                self.references.extended.extend(file.clone());
                let documents = self.read_for(&on_disk, extends)?;
                let services = documents.iter().find_map(|one| one.get("services"));
                siblings = services
                    .cloned()
                    .unwrap_or_else(|| extends.with_entries([]));
                origin.folder = path.parent().unwrap_or(Path::new("")).to_owned();
            }
            let step = (file.clone(), name.clone());
            if seen.contains(&step) {
                return Err(extends
                    .error("The services extend each other in a circle. Remove this `extends`."));
            }
            if seen.len() == MAX_DEPTH {
                return Err(extends.error(format!(
                    "`extends` is nested deeper than the limit of {MAX_DEPTH} levels."
                )));
            }
            seen.push(step);
            let candidates = siblings.entries()?;
            self.charge(candidates.len(), extends)?;
            let Some((_, next)) = candidates.iter().find(|(key, _)| **key == name) else {
                return Err(extends.error(format!(
                    "`extends` names the service {name}, which its file doesn't have. Check the spelling."
                )));
            };
            next.entries()?;
            self.charge(next.size(), extends)?;
            changes.push(base.without("extends"));
            base = match file {
                Some(_) => origin.adopt(next, &["services", &name], self.context),
                None => next.clone(),
            };
        }
        let whole = changes
            .iter()
            .rfold(base.without("extends"), |base, change| {
                merge("", &base, change)
            });
        Ok(Node {
            location: service.location.clone(),
            ..whole
        })
    }

    /// Returns the service and the file that `extends` names.
    fn target(&mut self, extends: &Node, origin: &Origin) -> Result<(String, Option<PathBuf>)> {
        let [mut service, mut file] = [Some(extends), None];
        if let Ok(mut fields) = Fields::of(extends) {
            [service, file] = ["service", "file"].map(|key| fields.take(key));
            fields.finish(&mut self.context.report);
        }
        let service = service.ok_or_else(|| extends.error("`extends` has no `service`."))?;
        let file = file.map(|file| self.path(file, origin)).transpose()?;
        Ok((self.context.value(service)?, file))
    }
}
