//! Builds the tree from the parser's events. Resolves aliases and merge keys, within limits.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;
use std::rc::Rc;

use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, StrInput, Tag};

use super::{Entry, Node, Value, spaces};
use crate::input::{self, Files, MAX_BYTES};
use crate::report::{Diagnostic, Location};

/// The limit for the nesting of lists and mappings, also through aliases. It keeps recursive readers within the stack.
const MAX_DEPTH: usize = 64;

/// Reads the documents of a file.
pub(crate) fn read(files: &dyn Files, path: &Path) -> Result<Vec<Node>, Diagnostic> {
    parse(&input::read_text(files, path)?, &Location::of_file(path))
}

/// Parses the documents of a text, and leaves out the empty ones.
pub(super) fn parse(text: &str, file: &Location) -> Result<Vec<Node>, Diagnostic> {
    let mut builder = Builder {
        parser: Parser::new_from_str(text),
        file,
        odd_spaces: spaces::find(text),
        anchors: HashMap::new(),
        size: 0,
        alias_size: 0,
    };
    let mut documents = Vec::new();
    loop {
        match builder.next()? {
            (Event::StreamEnd { .. }, _) => return Ok(documents),
            (event, location) if event.is_node() => {
                let (node, _) = builder.node(event, location, 0)?;
                documents.extend(Some(node).filter(|node| !node.is_null()));
            }
            _ => {}
        }
    }
}

struct Builder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    file: &'a Location,
    /// The lines that have a no-break space or the like where YAML needs a plain one.
    odd_spaces: BTreeMap<usize, char>,
    anchors: HashMap<usize, Anchored>,
    /// The bytes and nodes so far, with aliases expanded.
    size: usize,
    /// The part of `size` that aliases have added.
    alias_size: usize,
}

struct Anchored {
    node: Node,
    size: usize,
    height: usize,
}

impl<'a> Builder<'a> {
    /// Returns the next event that is not a comment.
    fn next(&mut self) -> Result<(Event<'a>, Location), Diagnostic> {
        loop {
            let (event, span) = match self.parser.next_event() {
                None => return Ok((Event::stream_end(), self.file.clone())),
                Some(result) => result.map_err(|error| {
                    if let Some((line, space)) =
                        self.odd_spaces.range(..=error.marker().line()).next()
                    {
                        return spaces::error(&self.file.with_line(*line), *space);
                    }
                    let location = self.file.with_line(error.marker().line());
                    Diagnostic::error(
                        &location,
                        format!(
                            "The YAML is broken at column {}: {}.",
                            error.marker().col() + 1,
                            error.info()
                        ),
                    )
                })?,
            };
            if let Event::Scalar {
                value: text, style, ..
            } = &event
            {
                let lines = span.start.line()..=span.end.line().max(span.start.line());
                // Quotes and blocks may hold any space.
                for (line, space) in self
                    .odd_spaces
                    .extract_if(lines, |_, space| text.contains(*space))
                {
                    if matches!(style, ScalarStyle::Plain { .. }) {
                        return Err(spaces::error(&self.file.with_line(line), space));
                    }
                }
            }
            if event.is_node()
                || matches!(
                    event,
                    Event::SequenceEnd { .. } | Event::MappingEnd { .. } | Event::StreamEnd { .. }
                )
            {
                return Ok((event, self.file.with_line(span.start.line())));
            }
        }
    }

    /// Builds the node that `event` begins. Also returns the number of levels below it.
    fn node(
        &mut self,
        event: Event<'a>,
        location: Location,
        depth: usize,
    ) -> Result<(Node, usize), Diagnostic> {
        check_depth(depth, &location)?;
        let size_before = self.size;
        self.size += 1;
        let ((value, height), anchor, tag) = match event {
            Event::Alias { anchor_id, .. } => return self.alias(anchor_id, &location, depth),
            Event::Scalar {
                value: text,
                style,
                anchor_id,
                tag,
                ..
            } => {
                self.size += text.len();
                ((scalar(&text, style, tag.as_deref()), 0), anchor_id, tag)
            }
            Event::SequenceStart { anchor_id, tag, .. } => (self.sequence(depth)?, anchor_id, tag),
            Event::MappingStart { anchor_id, tag, .. } => (self.mapping(depth)?, anchor_id, tag),
            _ => return Err(Diagnostic::error(&location, "The YAML ends too early.")),
        };
        let tag = tag
            .filter(|tag| !tag.is_yaml_core_schema())
            .map(|tag| tag.suffix().into());
        let node = Node {
            value,
            location,
            tag,
        };
        if anchor != 0 {
            self.anchors.insert(
                anchor,
                Anchored {
                    node: node.clone(),
                    size: self.size - size_before,
                    height,
                },
            );
        }
        Ok((node, height))
    }

    fn alias(
        &mut self,
        anchor: usize,
        location: &Location,
        depth: usize,
    ) -> Result<(Node, usize), Diagnostic> {
        let Some(Anchored { node, size, height }) = self.anchors.get(&anchor) else {
            return Err(Diagnostic::error(
                location,
                "The alias is inside its own anchor, so it would expand without end.",
            ));
        };
        check_depth(depth + height, location)?;
        self.size += size;
        self.alias_size += size;
        if self.alias_size > MAX_BYTES {
            return Err(Diagnostic::error(
                location,
                "The aliases of the file expand to more than the limit of 1 MiB.",
            ));
        }
        Ok((node.clone(), *height))
    }

    fn sequence(&mut self, depth: usize) -> Result<(Value, usize), Diagnostic> {
        let (items, height) = self.children(depth)?;
        Ok((Value::Sequence(items.into()), height))
    }

    fn mapping(&mut self, depth: usize) -> Result<(Value, usize), Diagnostic> {
        let (children, height) = self.children(depth)?;
        let (mut entries, mut merged): (Vec<Entry>, Vec<Entry>) = Default::default();
        let mut keys = HashSet::new();
        for [key, value] in children.as_chunks().0 {
            let Value::Scalar { text, is_plain } = &key.value else {
                return Err(key
                    .error("A key must be a single value. Put text with `{` or `[` into quotes."));
            };
            if *is_plain && &**text == "<<" {
                for source in value.items().unwrap_or(std::slice::from_ref(value)) {
                    merged.extend_from_slice(source.entries()?);
                }
            } else if keys.insert(Rc::clone(text)) {
                entries.push((
                    Rc::clone(text),
                    Node {
                        location: key.location.clone(),
                        ..value.clone()
                    },
                ));
            } else {
                return Err(key.error("The mapping has this key already. Remove one of the two."));
            }
        }
        // A mapping's own keys win over merged ones, and earlier merges over later ones.
        merged.retain(|(key, _)| keys.insert(Rc::clone(key)));
        merged.append(&mut entries);
        Ok((Value::Mapping(merged.into()), height))
    }

    /// Builds the nodes up to the end of the current list or mapping.
    fn children(&mut self, depth: usize) -> Result<(Vec<Node>, usize), Diagnostic> {
        let (mut children, mut height) = (Vec::new(), 0);
        loop {
            let (event, location) = self.next()?;
            if matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. }) {
                return Ok((children, height));
            }
            let (child, below) = self.node(event, location, depth + 1)?;
            children.push(child);
            height = height.max(below + 1);
        }
    }
}

fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Value {
    let is_plain = matches!(style, ScalarStyle::Plain { .. })
        && !tag.is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
    if is_plain && matches!(text, "" | "~" | "null" | "Null" | "NULL") {
        return Value::Null;
    }
    Value::Scalar {
        text: text.into(),
        is_plain,
    }
}

fn check_depth(depth: usize, location: &Location) -> Result<(), Diagnostic> {
    if depth > MAX_DEPTH {
        return Err(Diagnostic::error(
            location,
            format!("The YAML is nested deeper than the limit of {MAX_DEPTH} levels."),
        ));
    }
    Ok(())
}
