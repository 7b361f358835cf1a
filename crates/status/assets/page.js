// Refreshes the status page in place, and filters its apps. The page also works without this script.
// The console uses `patch` and `applyFilter` too.
"use strict";

const REFRESH_MS = 5000;
const TIMEOUT_MS = 8000;
// One lost request is no outage.
const FAILURES_BEFORE_NOTICE = 2;

const byId = (id) => document.getElementById(id);
let answeredAt = Date.now();
let failures = 0;

// The icon for a member that doesn't answer can't be loaded once it is needed.
let silentIcon = "unknown.svg";
fetch(silentIcon).then(async (response) => {
  silentIcon = `data:image/svg+xml,${encodeURIComponent(await response.text())}`;
}, () => {});

// Returns what identifies a node among its siblings.
function keyOf(node) {
  return `${node.nodeName} ${node.id || node.dataset?.key || ""}`;
}

// Makes `node` equal to `fresh`. It keeps every node that it can, and with them the focus, selection and scroll position.
function patch(node, fresh) {
  // The console fills an element with `data-keep` itself.
  if (node.isEqualNode(fresh) || node.dataset?.keep !== undefined) return;
  if (node.nodeType !== Node.ELEMENT_NODE) {
    node.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of node.getAttributeNames()) {
    if (name !== "open" && !fresh.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  patchChildren(node, fresh);
}

function patchChildren(node, fresh) {
  const unused = new Map();
  for (const child of node.childNodes) {
    const key = keyOf(child);
    if (!unused.has(key)) unused.set(key, []);
    unused.get(key).push(child);
  }
  const children = [...fresh.childNodes].map((child) => {
    const old = unused.get(keyOf(child))?.shift();
    if (old) patch(old, child);
    return old ?? child;
  });
  for (const child of [...unused.values()].flat()) child.remove();
  // A node that moves loses its focus and selection, so the others move around the one that has them.
  const selected = getSelection().isCollapsed ? null : getSelection().anchorNode;
  const pinned = children.find((child) => child.contains(selected)) ?? children.find((child) => child.contains(document.activeElement));
  let next = node.firstChild;
  for (const child of children) {
    if (child === next || child === pinned) next = child.nextSibling;
    else node.insertBefore(child, next);
  }
}

function setHead(title, icon) {
  if (document.title !== title) document.title = title;
  const link = document.querySelector("link[rel=icon]");
  if (link.getAttribute("href") !== icon) link.setAttribute("href", icon);
}

// The same rule as in `src/page/text.rs`.
function duration(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

function showSilence() {
  const headline = `${document.body.dataset.source} doesn't answer`;
  setHead(`${headline} · homelab`, silentIcon);
  document.body.className = "outdated";
  byId("top").className = "unknown";
  byId("top").style.setProperty("--icon", `url("${silentIcon}")`);
  byId("read-error")?.remove();
  // A screen reader repeats the summary after each write.
  if (byId("summary").textContent !== `${headline}.`) byId("summary").textContent = `${headline}.`;
  const { seconds, summary } = byId("age").dataset;
  if (summary === undefined) return;
  const age = duration(Number(seconds) + (Date.now() - answeredAt) / 1000);
  byId("age").textContent = `This page is outdated. The last read was ${age} ago, and said: ${summary}`;
}

// Hides the apps of `page` that lack a word of the filter.
function applyFilter(page) {
  const filter = page.getElementById("filter") && byId("filter");
  const words = (filter?.value ?? "").toLowerCase().split(/\s+/).filter(Boolean);
  const apps = [...page.querySelectorAll(".app")];
  for (const app of apps) {
    const text = words.length ? app.textContent.toLowerCase() : "";
    app.hidden = !words.every((word) => text.includes(word));
  }
  page.getElementById("no-apps")?.toggleAttribute("hidden", apps.some((app) => !app.hidden));
}

async function refresh() {
  try {
    const response = await fetch(location.pathname, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    // A reverse proxy may answer with a page of its own.
    if (!response.ok || !fresh.body.dataset.source) throw new Error(`HTTP ${response.status}`);
    // Another version may need another style sheet and script.
    if (fresh.body.dataset.version !== document.body.dataset.version) return location.reload();
    setHead(fresh.title, fresh.querySelector("link[rel=icon]").getAttribute("href"));
    applyFilter(fresh);
    patch(document.body, fresh.body);
    answeredAt = Date.now();
    failures = 0;
  } catch {
    failures += 1;
    if (failures >= FAILURES_BEFORE_NOTICE) showSilence();
  }
  setTimeout(refresh, failures === 1 ? 1000 : REFRESH_MS);
}

document.addEventListener("input", () => {
  applyFilter(document);
  byId("folded-apps")?.setAttribute("open", "");
});

// The tooltip of a time shows it in the visitor's time zone.
document.addEventListener("pointerover", ({ target }) => {
  if (target.dateTime) target.title = new Date(target.dateTime).toLocaleString();
});

if (document.body.dataset.source) setTimeout(refresh, REFRESH_MS);
