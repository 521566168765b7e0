// Keeps an open page current, opens dialogs in the page, and adds keys. Every page also works without this script.
"use strict";

const PAUSE_MS = 1000; // a part changes at most once a second, except for its first change
const SILENT_MS = 3000;
const RECONNECT_MS = 4000;
const SPEAK_MS = 10000;
const MINUTE_MS = 60000;
const LOST_MS = 8000; // the stream connects again by itself, also to another node if the cluster's address has moved

// ---------------------------------------------------------------- parts that change

/** Return true if somebody is using this part, so that it must not change now. */
function isBusy(part) {
  const selection = document.getSelection();
  return part.contains(document.activeElement) && document.activeElement.matches("input, textarea, select")
    || part.querySelector("details[open]") !== null
    || (!selection.isCollapsed && part.contains(selection.anchorNode))
    || pressed;
}

let pressed = false;
addEventListener("pointerdown", () => { pressed = true; });
for (const end of ["pointerup", "pointercancel"]) addEventListener(end, () => { pressed = false; });

/** Replace the parts of this page that differ in `fresh`. Return false if a part was busy. */
function replaceParts(fresh) {
  let all = true;
  for (const part of document.querySelectorAll("[data-part]")) {
    const now = fresh.querySelector(`[data-part="${part.dataset.part}"]`);
    if (part.querySelector("[data-keep], dialog") !== null) continue; // what somebody types is never lost
    if (now === null || now.innerHTML === part.innerHTML && now.className === part.className) continue;
    if (isBusy(part)) { all = false; continue; }
    for (const box of part.querySelectorAll("input:checked")) { // what somebody has selected stays selected
      const same = [...now.querySelectorAll("input")].find(one => one.name === box.name && one.value === box.value);
      if (same !== undefined) same.checked = true;
    }
    const rows = [...part.querySelectorAll("tr, li")].filter(row => !row.classList.contains("later-row"));
    const before = new Map(rows.map(row => [rowName(row), row.textContent]));
    for (const list of now.querySelectorAll("[data-list]")) holdBack(list, before);
    const focused = part.contains(document.activeElement) ? document.activeElement.getAttribute("href") : null;
    part.replaceWith(now);
    if (focused !== null) now.querySelector(`a[href="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true });
    for (const row of now.querySelectorAll("tr, li")) {
      const former = before.get(rowName(row));
      if (former !== undefined && former !== row.textContent) row.classList.add("changed");
    }
  }
  document.title = fresh.title;
  document.querySelector("link[rel=icon]").href = fresh.querySelector("link[rel=icon]").getAttribute("href");
  document.body.className = fresh.body.className;
  speak();
  countSelected();
  return all;
}

/** Hide the new rows of a long list until somebody wants them, so that they do not push the others down. */
function holdBack(list, before) {
  const fresh = [...list.children].filter(row => !before.has(rowName(row)));
  if (fresh.length === 0 || fresh.length === list.children.length) return;
  for (const row of fresh) row.classList.add("later-row");
  const button = document.createElement("button");
  button.type = "button";
  button.textContent = `${fresh.length} new`;
  button.className = "new-rows";
  button.addEventListener("click", () => {
    for (const row of fresh) row.classList.remove("later-row");
    button.remove();
  });
  (list.closest("table") ?? list).before(button);
}

function rowName(row) {
  const list = `${row.tagName} ${row.parentElement.className}`; // other lists of the page can have the same link
  return `${list} ${row.querySelector("a")?.getAttribute("href") ?? row.textContent}`;
}

/** Ask the node, but give up after some time. A node that has lost its power does not even close its connections. */
async function ask(url, options) {
  const given = new AbortController(), later = setTimeout(() => given.abort(), LOST_MS);
  try {
    return await fetch(url, { ...options, signal: given.signal });
  } finally {
    clearTimeout(later);
  }
}

let isSignedOut = false, asked = false, wanted = false, last = 0;

/** Ask for this page again, soon if it has not changed for a while. */
async function refresh() {
  wanted = true;
  if (asked) return;
  asked = true;
  while (wanted && !document.hidden && !isLeaving) {
    const pause = last + PAUSE_MS - Date.now();
    if (pause > 0) await new Promise(done => setTimeout(done, pause));
    if (isLeaving) break;
    wanted = false;
    last = Date.now();
    try {
      const changesBefore = changesEnded;
      const answer = await ask(location.href, { headers: { accept: "text/html" } });
      if (answer.redirected && new URL(answer.url).pathname === "/sign-in") {
        isSignedOut = true;
        sayOld("You are signed out.");
        break;
      }
      const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
      if (isChanging || changesEnded !== changesBefore) fresh.querySelector("[data-part=result]")?.remove(); // outdated
      if (answer.ok && !replaceParts(fresh)) wanted = true;
      lookAgain().catch(() => {}); // the stream says when the node answers again
    } catch { break; } // the stream says when the node answers again
  }
  asked = false;
}

setInterval(() => { if (!document.hidden) refresh(); }, MINUTE_MS); // "5 minutes ago" must go on, too

// ---------------------------------------------------------------- for those who hear the page

let said = summary(), speakLater = 0, spokeAt = 0;

function summary() {
  return [...document.querySelectorAll(".vital a, .answer")].map(one => one.textContent.trim()).join("; ");
}

/** Tell a screen reader the new answers, at most every ten seconds. */
function speak() {
  clearTimeout(speakLater);
  const now = summary(), place = document.querySelector("#spoken");
  if (now === said || place === null) return;
  speakLater = setTimeout(() => { said = now; spokeAt = Date.now(); place.textContent = now; }, Math.max(spokeAt + SPEAK_MS - Date.now(), 0));
}

// ---------------------------------------------------------------- the stream

let stream = null, heard = Date.now(), began = 0;

function listen() {
  if (document.hidden || stream !== null || !document.querySelector("[data-part]")) return;
  stream = new EventSource("/live");
  began = Date.now();
  stream.addEventListener("alive", () => { heard = Date.now(); });
  stream.addEventListener("changed", () => { heard = Date.now(); refresh(); });
  stream.addEventListener("error", () => {
    if (stream?.readyState !== EventSource.CLOSED) return; // it connects again by itself
    stream = null; // the node has refused it: the session has ended, or the node cannot answer yet
    refresh().then(() => { if (!isSignedOut) setTimeout(listen, LOST_MS); });
  });
  stream.addEventListener("open", () => { heard = Date.now(); refresh(); });
}

document.addEventListener("visibilitychange", () => {
  if (document.hidden) { stream?.close(); stream = null; } else { heard = Date.now(); listen(); }
});
// The consoles of all nodes have the same port.
for (const link of document.querySelectorAll("a[data-console]")) link.port = location.port;

setInterval(() => {
  const silence = document.querySelector("#silent");
  if (silence !== null) {
    silence.hidden = document.hidden || isSignedOut || Date.now() - heard < LOST_MS;
    if (!silence.hidden) showOld();
  }
  if (stream !== null && Date.now() - Math.max(heard, began) > RECONNECT_MS) { // a new connection may reach another node
    stream.close();
    stream = null;
    listen();
  }
  if (stream !== null && Date.now() - heard > SILENT_MS) sayOld(`This page is ${Math.round((Date.now() - heard) / 1000)} s old.`);
}, 1000);

/** Show that nobody knows the present state. The next answer of a node ends this. */
function showOld() {
  document.body.classList.add("old");
  for (const sign of document.querySelectorAll("use[href='#m-on']")) sign.setAttribute("href", "#m-old");
  for (const answer of document.querySelectorAll("[data-then]")) answer.textContent = answer.dataset.then;
}

function sayOld(words) {
  const fresh = document.querySelector(".fresh");
  if (fresh !== null) { fresh.textContent = words; fresh.classList.add("late"); }
}

// ---------------------------------------------------------------- dialogs

let asking = 0, isChanging = false, changesEnded = 0;
let before = ""; // the result of the last change, which stays if the next one is refused
let isLeaving = false; // the object of this page is being deleted, so the page must not ask for it again

/** Return where a form is sent. A field with the name "action" hides the property of that name. */
function addressOf(form) {
  return new URL(form.getAttribute("action"), location.href).href;
}

/** Open the dialog of an act in this page, or show what has become of the act. */
async function openDialog(url, body, former = null) {
  const number = ++asking;
  const answer = await fetch(url, { method: body ? "POST" : "GET", body });
  if (number !== asking) return; // somebody has asked for something else meanwhile
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (page.querySelector("form.sign-in") !== null) { // the session has ended, and the page keeps the text
    if (body) document.body.replaceWith(page.body); else location.href = url;
    return;
  }
  const dialog = page.querySelector("dialog");
  if (dialog === null) { // the act is done, or refused for another reason
    if (!answer.ok) { location.href = url; return; }
    if (isLeaving) { location.href = former.dataset.ends; return; }
    const result = page.querySelector("[data-part=result]");
    if (result !== null) document.querySelector("[data-part=result]")?.replaceWith(result);
    changesEnded++;
    refresh();
    return;
  }
  isLeaving = false;
  const present = document.querySelector("dialog");
  if (body?.get("do") === "look" && present === null) return; // somebody has closed the dialog meanwhile
  if (body && present !== null && fieldNames(present) === fieldNames(dialog)) { // somebody may be typing
    replaceLive(present, dialog);
    return;
  }
  if (body) keepTyped(present ?? former, dialog, body);
  const place = document.querySelector("[data-part=result]");
  if (former !== null && place !== null) place.innerHTML = before;
  if (former !== null) markNew(dialog, textsOf(former)); // the cluster has changed, so nothing was done
  if (body && present?.closest("main")) { // a dialog that is a page of its own
    present.replaceWith(dialog);
    return;
  }
  const focused = present?.contains(document.activeElement) ? document.activeElement.name : "";
  present?.remove();
  dialog.removeAttribute("open");
  document.body.append(dialog);
  dialog.showModal();
  if (focused) dialog.querySelector(`[name="${CSS.escape(focused)}"]`)?.focus();
  dialog.addEventListener("close", () => dialog.remove());
  const keys = dialog.querySelector("#use-keys");
  if (keys !== null) keys.checked = localStorage.getItem("keys") !== "off";
}

function fieldNames(dialog) {
  return [...dialog.querySelectorAll(".wish [name]")].map(field => field.name).join();
}

/** Replace the parts that follow what somebody types. The fields stay as they are. */
function replaceLive(present, fresh) {
  for (const part of present.querySelectorAll("[data-live]")) {
    const now = fresh.querySelector(`[data-live="${CSS.escape(part.dataset.live)}"]`);
    if (now === null || now.innerHTML === part.innerHTML) continue;
    const focused = part.contains(document.activeElement) ? document.activeElement.value : null;
    part.replaceWith(now);
    if (focused !== null) now.querySelector(`button[value="${CSS.escape(focused)}"]`)?.focus();
  }
}

const NEW = " (new)";

/** Return the consequences in a dialog, row by row. */
function consequences(dialog) {
  return [...dialog.querySelectorAll("[data-live=follows] tbody tr, [data-live=follows] dd")];
}

function textsOf(dialog) {
  return consequences(dialog).map(row => row.textContent.replace(NEW, ""));
}

/** Return the consequences that have no mark. A mark stays, because nobody knows whether it was seen. */
function knownTexts(dialog) {
  return consequences(dialog).map(row => row.textContent).filter(text => !text.endsWith(NEW));
}

/** Mark the consequences that are not among the known ones. */
function markNew(dialog, known) {
  for (const row of consequences(dialog)) {
    if (!known.includes(row.textContent)) (row.lastElementChild ?? row).append(NEW);
  }
}

/** Work out the consequences again, because the cluster has changed while a dialog is open. */
async function lookAgain() {
  const dialog = document.querySelector("dialog"), form = dialog?.querySelector("form");
  if (!form || isChanging || form.querySelector("[data-live=follows]") === null) return;
  const number = ++asking;
  const answer = await ask(addressOf(form), { method: "POST", body: new URLSearchParams([...new FormData(form), ["do", "look"]]) });
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("dialog");
  if (fresh === null || number !== asking || !dialog.isConnected || fieldNames(dialog) !== fieldNames(fresh)) return;
  const former = textsOf(dialog).join("\n");
  markNew(fresh, knownTexts(dialog));
  replaceLive(dialog, fresh);
  const button = dialog.querySelector("button.main");
  if (textsOf(dialog).join("\n") === former || button.disabled) return;
  button.disabled = true; // somebody may be pressing it, and has not seen the new consequences
  setTimeout(() => { button.disabled = false; }, PAUSE_MS);
}

/** Keep what somebody has typed into the former dialog while the cluster worked out the next one. */
function keepTyped(present, next, sent) {
  for (const field of present?.querySelectorAll("input:not([type=hidden]), textarea, select") ?? []) {
    const same = next.querySelector(`[name="${CSS.escape(field.name)}"]`);
    if (same !== null && field.value !== (sent.get(field.name) ?? "")) same.value = field.value;
  }
}

document.addEventListener("click", event => {
  const link = event.target.closest("a");
  if (link === null || event.ctrlKey || event.metaKey || event.shiftKey) return;
  if (link.closest("dialog") !== null && link.closest("main") === null) {
    event.preventDefault();
    link.closest("dialog").close();
  } else if (link.hasAttribute("data-dialog")) {
    event.preventDefault();
    openDialog(link.href);
  }
});

document.addEventListener("submit", event => {
  const form = event.target, dialog = form.closest("dialog");
  if (dialog === null || form.closest("main") !== null) return;
  event.preventDefault();
  clearTimeout(look);
  if (isChanging) return; // a second click must not make the change twice
  const given = new URLSearchParams(new FormData(form, event.submitter));
  isChanging = given.get("do") === "it";
  if (isChanging) { // the dialog opens again if the change is refused
    dialog.close();
    isLeaving = dialog.hasAttribute("data-ends") && location.pathname === new URL(addressOf(form)).pathname.replace(/\/[^/]*$/, "");
    const place = document.querySelector("[data-part=result]");
    if (place !== null) { before = place.innerHTML; place.innerHTML = "<p>The change is under way…</p>"; }
  }
  openDialog(addressOf(form), given, dialog).finally(() => { isChanging = false; });
});

// A page whose node does not answer keeps what somebody has typed, and sends it as soon as a node answers.
let hasAnswered = false, isWaiting = false;

document.addEventListener("submit", async event => {
  const form = event.target, submitter = event.submitter;
  if (form.method !== "post" || (form.closest("dialog") !== null && form.closest("main") === null) || hasAnswered) return;
  event.preventDefault();
  if (isWaiting) return; // a second click must not send the text twice
  isWaiting = true;
  for (;;) {
    try {
      await ask("/static/icon.svg", { cache: "no-store" });
      break;
    } catch {
      sayOld("The node does not respond. Your text is sent as soon as it does.");
      await new Promise(done => setTimeout(done, PAUSE_MS));
    }
  }
  hasAnswered = true;
  form.requestSubmit(submitter);
  hasAnswered = isWaiting = false;
});

let checks = 0, checkLater = 0, repeats = 0;

/** Check the answers of an assistant while somebody types them. Nodes can take a second to answer. */
async function checkAnswers(form) {
  const number = ++checks;
  const answer = await fetch(addressOf(form), { method: "POST", body: new URLSearchParams(new FormData(form)) });
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (!answer.ok || number !== checks) return; // somebody has typed more meanwhile
  replaceLive(form, fresh);
  if (form.querySelector("[data-live=silent] p") !== null && ++repeats <= 3) { // a busy node can answer later
    checkLater = setTimeout(() => checkAnswers(form), SILENT_MS);
  }
}

const assistant = document.querySelector("form[data-keep]");
if (assistant?.querySelector("[data-live=silent] p")) checkLater = setTimeout(() => checkAnswers(assistant), SILENT_MS);

document.addEventListener("input", event => {
  const form = event.target.closest("form[data-keep]");
  if (form === null) return;
  clearTimeout(checkLater);
  repeats = 0;
  checkLater = setTimeout(() => checkAnswers(form), 300);
});

let look = 0;

// The consequences follow what somebody types.
for (const kind of ["change", "input"]) {
  document.addEventListener(kind, event => {
    const form = event.target.closest("dialog form");
    if (form === null) return;
    clearTimeout(look);
    look = setTimeout(() => isChanging || openDialog(addressOf(form), new URLSearchParams([...new FormData(form), ["do", "look"]])), 300);
  });
}

// ---------------------------------------------------------------- several groups

/** Say how many rows are selected, and switch the buttons for them off if there are none. */
function countSelected() {
  const words = document.querySelector("[data-selected]");
  if (words === null) return;
  const count = document.querySelectorAll("tbody input:checked").length;
  words.textContent = `${count} selected`;
  for (const button of words.parentElement.querySelectorAll("button")) button.disabled = count === 0;
}

document.addEventListener("change", event => { if (event.target.closest("tbody") !== null) countSelected(); });
countSelected();

// A filter works as soon as somebody chooses it. Its new page has the focus at the same place.
document.addEventListener("change", event => {
  if (event.target.type === "radio") event.target.closest("form[data-show]")?.requestSubmit();
});

// ---------------------------------------------------------------- commands to copy

document.addEventListener("click", async event => {
  const button = event.target.closest("[data-copy], [data-copy-link]");
  if (button === null) return;
  const isLink = button.hasAttribute("data-copy-link");
  await navigator.clipboard.writeText(isLink ? location.href : button.previousElementSibling.lastChild.textContent.trim());
  button.lastChild.textContent = " Copied";
});

// ---------------------------------------------------------------- keys

const PAGES = { o: "/", g: "/groups", n: "/nodes", w: "/networks", q: "/quorum", i: "/incidents", c: "/changes" };
let going = false;

/** Go to the next or the former row of the page, and return true if there is one. */
function goToRow(step) {
  const rows = [...document.querySelectorAll("main tbody th[scope=row] a")].filter(link => link.offsetParent !== null);
  const present = rows.indexOf(document.activeElement);
  rows[present < 0 ? 0 : Math.min(Math.max(present + step, 0), rows.length - 1)]?.focus();
}

const KEYS = {
  "/": () => document.querySelector("[name=q]")?.focus(),
  "?": () => openDialog("/keys"),
  j: () => goToRow(1),
  k: () => goToRow(-1),
  x: row => row?.querySelector("input[type=checkbox]")?.click(),
  m: row => (row ?? document).querySelector("a[href$='/move']")?.click(),
  e: row => {
    const link = row?.querySelector("th a");
    if (link !== null && link !== undefined) location.href = `${link.href}#why`;
    else document.querySelector("#why")?.scrollIntoView();
  },
};

document.addEventListener("keydown", event => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest("input:not([type=checkbox]), textarea, select, dialog")) return;
  if (localStorage.getItem("keys") === "off") return;
  if (going && event.key in PAGES) { location.href = PAGES[event.key]; return; }
  going = event.key === "g";
  if (event.key in KEYS) {
    event.preventDefault();
    KEYS[event.key](document.activeElement.closest("tr"));
  }
});

document.addEventListener("change", event => {
  if (event.target.id === "use-keys") localStorage.setItem("keys", event.target.checked ? "on" : "off");
});

listen();
