// The console: signs in, shows the pages that the agent renders, and runs actions. It builds on page.js.
// The output of apps and commands enters the page only as text.
"use strict";

// The agent sends a line at least every ten seconds.
const STREAM_SILENCE_MS = 30000;
const MAX_LOG_LINES = 2000;

const keyForm = byId("key-form");
const dialog = byId("dialog");
// A cookie would also go to each app on another port of the member.
let key = localStorage.getItem("key");
let view = "overview";
let loading = new AbortController();
let following = null;
let task = null;

class Refusal extends Error {}

// Returns the response, unless the console refuses the request.
async function post(path, body, signal) {
  const headers = { "Content-Type": "application/json", ...(key && { Authorization: `Bearer ${key}` }) };
  const response = await fetch(path, { method: "POST", headers, body: JSON.stringify(body), signal });
  if (response.ok) return response;
  // A reverse proxy answers with an error of its own if the member doesn't.
  if (!response.headers.has("Content-Security-Policy")) throw new Error(`HTTP ${response.status}`);
  const message = await response.text();
  if (response.status === 401) showSignIn(message);
  throw Object.assign(new Refusal(message), { status: response.status });
}

// Writes each line of a stream into `output`. Returns the exit code, if the stream has one.
async function stream(request, output, signal) {
  const silence = new AbortController();
  let timer = setTimeout(() => silence.abort(), STREAM_SILENCE_MS);
  try {
    const response = await post("api", request, AbortSignal.any([signal, silence.signal]));
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = ""; ; ) {
      const { value, done } = await reader.read();
      if (done) return undefined;
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), STREAM_SILENCE_MS);
      const lines = (rest + value).split("\n");
      rest = lines.pop();
      const messages = lines.filter(Boolean).map((line) => Object.entries(JSON.parse(line))[0]);
      print(output, messages.filter(([kind]) => kind !== "exit"));
      const exit = messages.find(([kind]) => kind === "exit");
      if (exit) return exit[1];
    }
  } finally {
    clearTimeout(timer);
  }
}

// Follows the end of the output, unless the user has scrolled up.
function print(output, messages) {
  const isAtEnd = output.scrollHeight - output.scrollTop - output.clientHeight < 40;
  for (const [kind, text] of messages) {
    output.append(Object.assign(document.createElement("div"), { className: kind, textContent: text || " " }));
  }
  while (output.id === "log" && output.childElementCount > MAX_LOG_LINES) output.firstChild.remove();
  if (isAtEnd) output.scrollTop = output.scrollHeight;
}

// Signing in.

// Shows the text between backticks as code.
function showMessage(message) {
  const toNode = (textContent, index) => (index % 2 ? Object.assign(document.createElement("code"), { textContent }) : textContent);
  byId("sign-in-message").replaceChildren(...message.split("`").map(toNode));
}

function showSignIn(message, hasInvitation = false) {
  if (!hasInvitation) localStorage.removeItem("key");
  key = null;
  loading.abort();
  following?.abort();
  dialog.close();
  byId("view").replaceChildren();
  byId("console").hidden = true;
  byId("sign-in").hidden = false;
  byId("invitation").hidden = !hasInvitation;
  keyForm.hidden = hasInvitation;
  showMessage(message);
  setHead("Sign in · homelab", "unknown.svg");
}

function offerInvitation(code) {
  history.replaceState(null, "", location.pathname);
  showSignIn("", true);
  byId("redeem").onclick = async ({ target }) => {
    target.disabled = true;
    try {
      const fresh = await (await post("sign-in", code)).text();
      showSignIn("This browser has its key. Let your password manager save it: you need it on another member when this one is down.");
      localStorage.setItem("key", fresh);
      keyForm.username.value = fresh.split(".")[0];
      keyForm.key.value = fresh;
      keyForm.querySelector("button").focus();
    } catch (error) {
      showMessage(error instanceof Refusal ? error.message : "The member doesn't answer.");
      byId("invitation").hidden = error.status === 403;
      keyForm.hidden = false;
      // This browser may have spent the link itself.
      if ((key = localStorage.getItem("key"))) navigate();
    }
    target.disabled = false;
  };
}

keyForm.addEventListener("submit", (event) => {
  event.preventDefault();
  const typed = keyForm.key.value.trim();
  if (!/^[a-z0-9-]+\.[0-9a-f]{64}$/.test(typed)) return showSignIn("This is no key. A key has a name, a dot and 64 digits and letters. Open a link in the address bar instead.");
  key = typed;
  localStorage.setItem("key", key);
  navigate();
});

// Pages.

function navigate() {
  const [, code] = location.hash.match(/^#invite=(.+)/) ?? [];
  if (code) return offerInvitation(code);
  if (!key) return showSignIn("");
  const [page, name] = location.hash.slice(1).split("/");
  const wanted = ["app", "job"].includes(page) && name ? { [page]: name } : ["audit", "tools"].includes(page) ? page : "overview";
  // Other links lead to a section of the overview.
  if (!byId("console").hidden && JSON.stringify(wanted) === JSON.stringify(view)) return;
  view = wanted;
  byId("sign-in").hidden = true;
  byId("console").hidden = false;
  keyForm.key.value = "";
  for (const tab of byId("tabs").children) tab.ariaCurrent = (tab.hash.slice(1) || "overview") === view ? "page" : null;
  following?.abort();
  load(true);
}

// Shows the current page, and repeats that. A new page replaces the old one; a refresh keeps the focus and the typed text.
async function load(isNew = false) {
  loading.abort();
  const own = (loading = new AbortController());
  try {
    const response = await post("api", { view }, AbortSignal.any([own.signal, AbortSignal.timeout(TIMEOUT_MS)]));
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const [old, fresh] = [byId("view"), page.getElementById("view")];
    // Another version may need another style sheet and script.
    if (old.dataset.version && old.dataset.version !== fresh.dataset.version) return location.reload();
    setHead(`${page.getElementById("summary").textContent.replace(/\.$/, "")} · homelab`, fresh.dataset.icon);
    applyFilter(page);
    if (isNew) {
      old.replaceWith(fresh);
      scrollTo(0, 0);
      byId("summary").focus({ preventScroll: true });
    } else {
      patch(old, fresh);
    }
    if (byId("log") !== following?.output) follow(byId("log"));
    [isNew, failures, byId("silence").hidden] = [false, 0, true];
  } catch (error) {
    if (own.signal.aborted) return;
    failures += 1;
    if (failures >= FAILURES_BEFORE_NOTICE) showOutage(error);
  }
  const repeat = () => own.signal.aborted || (document.hidden ? setTimeout(repeat, 500) : load(isNew));
  setTimeout(repeat, failures === 1 ? 1000 : REFRESH_MS);
}

function showOutage(error) {
  const source = byId("view").dataset.source ?? "The member";
  const text = error instanceof Refusal ? error.message : `${source} doesn't answer, so this page is outdated.`;
  if (!byId("silence").hidden) return;
  byId("silence").replaceChildren(`${text} `, ...(byId("consoles")?.cloneNode(true).childNodes ?? []));
  byId("silence").hidden = false;
  setHead(`${source} doesn't answer · homelab`, silentIcon);
}

// Shows the log of an app, and reconnects until the user leaves its page.
async function follow(output) {
  following?.abort();
  const { signal } = (following = Object.assign(new AbortController(), { output }));
  while (output && !signal.aborted) {
    output.replaceChildren();
    let note = "The log has ended.";
    await stream({ log: output.dataset.app }, output, signal).catch((error) => {
      note = error instanceof Refusal ? error.message : "The connection is lost.";
    });
    print(output, [["note", `${note} Trying again soon.`]]);
    await new Promise((resolve) => setTimeout(resolve, 2 * REFRESH_MS));
  }
}

// Actions.

function showStep({ state = "", tone = "busy", isRunning = false, confirm = "", name = "" }) {
  byId("dialog-progress").hidden = !isRunning;
  Object.assign(byId("dialog-state"), { textContent: state, className: tone });
  Object.assign(byId("dialog-confirm"), { textContent: confirm, hidden: !confirm, disabled: Boolean(name), className: name ? "primary danger" : "primary" });
  byId("dialog-close").textContent = confirm ? "Cancel" : "Close";
  byId("dialog-name").hidden = !name;
  byId("dialog-name").querySelector("b").textContent = name;
  byId("dialog-name").querySelector("input").value = "";
}

// Runs the action of the dialog. Without `typed`, an action that asks for a name is a dry run.
async function run(typed) {
  const { action, name, warning, label, abort } = task;
  const isChange = Boolean(warning ?? typed);
  byId("dialog-warning").textContent = "";
  byId("dialog-output").replaceChildren();
  showStep({ isRunning: true, state: isChange ? "This goes on if you close the window." : "" });
  byId("dialog-close").focus();
  let step;
  try {
    const exit = await stream({ run: { action, typed } }, byId("dialog-output"), abort.signal);
    if (exit === undefined) throw new Error("no exit code");
    if (exit === 0 && name && !typed) step = { confirm: label, name };
    else if (action.exec ?? action.device_exec) step = { state: `The exit code is ${exit}.`, tone: exit ? "bad" : "good" };
    else if (isChange) step = exit ? { state: "This has failed.", tone: "bad" } : { state: "Done.", tone: "good" };
    else step = {};
  } catch (error) {
    const lost = "The connection is lost. The action may still be running; the audit trail has its result.";
    step = { state: error instanceof Refusal ? error.message : lost, tone: "bad" };
  }
  if (abort.signal.aborted) return;
  showStep(step);
  if (step.name) byId("dialog-name").querySelector("input").focus();
  if (isChange) load();
}

function openDialog({ action, title, warning, name, label }) {
  task = { action, warning, name, label, abort: new AbortController() };
  byId("dialog-title").textContent = title;
  byId("dialog-warning").textContent = warning ?? "";
  byId("dialog-output").replaceChildren();
  const isTable = ["space", "outdated", "destroyed"].includes(action) || Boolean(action.snapshots);
  byId("dialog-output").classList.toggle("table", isTable);
  showStep({ confirm: label });
  dialog.showModal();
  if (!warning) run();
}

const typedName = () => byId("dialog-name").querySelector("input").value.trim();

dialog.addEventListener("close", () => dialog.open || task?.abort.abort());
dialog.addEventListener("input", () => {
  byId("dialog-confirm").disabled = typedName() !== task.name;
  byId("dialog-state").textContent = task.name.startsWith(typedName()) ? "" : `The name is ${task.name}.`;
});

document.addEventListener("submit", (event) => {
  const form = event.target;
  event.preventDefault();
  if (form.id === "dialog-form" && !byId("dialog-confirm").hidden) run(task.name && typedName());
  if (!form.dataset.kind) return;
  const { target, line, timeout_seconds } = Object.fromEntries(new FormData(form));
  const command = { target: target.trim(), line, timeout_seconds: Number(timeout_seconds) };
  openDialog({ action: { [form.dataset.kind]: command }, title: `${target}: ${line}` });
});

document.addEventListener("click", async ({ target }) => {
  const { action, title, warning, name } = target.dataset;
  if (action) openDialog({ action: JSON.parse(action), title, warning, name, label: target.textContent });
  if (target.id === "dialog-close") {
    task.abort.abort();
    dialog.close();
  }
  if (target.id === "sign-out") showSignIn("This browser has forgotten the key. The key itself stays valid until you revoke it.");
  if (target.id === "copy-key") {
    await navigator.clipboard.writeText(key);
    target.textContent = "Copied";
  }
});

addEventListener("hashchange", navigate);
navigate();
