//! Lists the tags of a repository. Docker Hub doesn't count that as a pull.

use http::Method;
use http::header::LINK;
use serde::Deserialize;

use super::Repository;
use crate::envelope::Reply;
use crate::image_server::Error;

/// A registry sends at most a thousand tags in one page.
const MAX_PAGES: usize = 200;

#[derive(Deserialize)]
struct Page {
    tags: Option<Vec<String>>,
}

impl Repository {
    /// Returns all tags.
    ///
    /// # Errors
    /// [`Error::Unusable`] if the list has more than 200 pages.
    pub async fn tags(&mut self) -> Result<Vec<String>, Error> {
        let (list, mut tags) = (self.url("tags", "list"), Vec::new());
        let mut query = "n=1000".to_owned();
        for _ in 0..MAX_PAGES {
            let url = format!("{list}?{query}");
            let reply = self.send(Method::GET, &url).await?;
            self.check(&reply, &url, &self.name)?;
            let page: Page = serde_json::from_slice(&reply.body)
                .map_err(|error| Error::unusable(&url, error))?;
            tags.extend(page.tags.into_iter().flatten());
            match next_query(&reply) {
                Some(next) => next.clone_into(&mut query),
                None => return Ok(tags),
            }
        }
        Err(Error::unusable(
            &list,
            format!("it has more than {MAX_PAGES} pages"),
        ))
    }
}

/// Takes only the query of the next page's link, so that the login goes to no other server.
fn next_query(reply: &Reply) -> Option<&str> {
    let header = reply.headers.get(LINK)?.to_str().ok()?;
    let mut links = header.split('<').filter_map(|link| link.split_once('>'));
    let (target, _) = links.find(|(_, parameters)| parameters.contains("next"))?;
    Some(target.split_once('?')?.1)
}
