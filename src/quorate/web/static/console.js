// Keeps an open page current, opens dialogs in the page, and adds keys. Every page also works without this script.
"use strict";

const PAUSE_MS = 1000; // a page changes at most once a second, except for its first change
const SILENT_MS = 3000;
const RECONNECT_MS = 4000;
const LOST_MS = 8000; // the stream connects again by itself, also to another node if the cluster's address has moved
const SPEAK_MS = 10000;
const MINUTE_MS = 60000;
const PREVIEW_TIMEOUT_MS = 30000;
const DIALOG_TIMEOUT_MS = 130000; // the nodes may check a change for two minutes

const page = document.querySelector("#page");
const all = (root, selector) => [...root.querySelectorAll(selector)];

// ---------------------------------------------------------------- the one way in which anything changes

const typedIn = new WeakMap(); // for the page and for its dialog: the user's input, by the id of the field

/** Give each control an id that says what it is. Idiomorph then keeps the element, and with it the focus. */
function identify(root) {
  const counts = new Map();
  for (const one of all(root, "a, button, input, select, textarea, details, summary")) {
    const row = one.closest("tr, .log > li")?.querySelector("th a, a")?.getAttribute("href");
    const value = one.matches("button, [type=checkbox], [type=radio]") ? one.value : "";
    const key = encodeURIComponent([root.tagName, row, one.tagName, one.name, one.getAttribute("href"), value]);
    counts.set(key, (counts.get(key) ?? 0) + 1);
    one.id ||= `${key}-${counts.get(key)}`;
  }
  for (const link of all(root, "a[data-console]")) link.port = location.port; // all consoles have the same port
}

const isBox = field => field.matches("[type=checkbox], [type=radio]");

function isEdited(field) {
  if (field.tagName !== "SELECT") return isBox(field) ? field.checked !== field.defaultChecked : field.value !== field.defaultValue;
  return field.selectedIndex !== Math.max([...field.options].findIndex(option => option.defaultSelected), 0);
}

function fill(field, value) {
  if (field.tagName === "SELECT") for (const option of field.options) option.defaultSelected = option.value === value;
  else if (isBox(field)) field.defaultChecked = value;
  else field.defaultValue = value;
}

/** Morph `root` into `fresh`. What the user has typed, ticked or opened is copied into `fresh` first. */
function morph(root, fresh) {
  identify(fresh);
  const twin = id => fresh.querySelector(`#${CSS.escape(id)}`);
  const typed = typedIn.get(root) ?? typedIn.set(root, new Map()).get(root);
  const isRefused = root.querySelector("#refusal[data-keep]") !== null; // then the server has put the input into the fields
  for (const field of all(root, "input:not([type=hidden]), select, textarea")) {
    if (!typed.has(field.id) && !isEdited(field) && !isRefused) continue;
    typed.set(field.id, isBox(field) ? field.checked : field.value);
    const shown = field.form?.elements[`was:${field.name}`]; // the value that the user saw before typing
    if (shown) typed.set(shown.id, shown.value);
  }
  for (const [id, value] of typed) if (twin(id)) fill(twin(id), value);
  for (const menu of all(root, "details")) twin(menu.id)?.toggleAttribute("open", menu.open);
  for (const kept of all(root, "[data-keep]")) twin(kept.id)?.replaceWith(kept.cloneNode(true)); // the result of a form
  Idiomorph.morph(root, [...fresh.childNodes], { morphStyle: "innerHTML", callbacks: { beforeNodeMorphed: highlight } });
}

function highlight(old, fresh) {
  if (old.matches?.("main tr, main li") && old.textContent !== fresh.textContent) fresh.classList.add("changed");
}

/** Request a page. The timeout is needed, because a node that has lost its power does not close its connections. */
async function load(url, body, timeoutMs = LOST_MS) {
  const given = new AbortController(), later = setTimeout(() => given.abort(), timeoutMs);
  try {
    const response = await fetch(url, { method: body ? "POST" : "GET", body, signal: given.signal });
    const html = new DOMParser().parseFromString(await response.text(), "text/html");
    const fault = html.querySelector("form.sign-in") ? "signed-out" : response.status === 404 ? "gone" : response.ok ? "" : "refused";
    return { html, fault, url: response.url };
  } catch {
    return { fault: "silent" };
  } finally {
    clearTimeout(later);
  }
}

/** Send a form with the value of `button`. Without one, ask only for its preview, which changes nothing. */
function send(form, button, timeoutMs = DIALOG_TIMEOUT_MS) {
  const body = new URLSearchParams(new FormData(form, button));
  if (!button) body.set("do", "look");
  if (Date.now() - surprisedAt < PAUSE_MS) body.set("seen", ""); // nobody has seen these consequences yet
  return load(form.getAttribute("action"), body, timeoutMs); // a field with the name "action" hides the property
}

let isRefreshing = false, isWanted = false, refreshedAt = 0, retry = 0;

/** Bring the page and its dialog up to date, soon if they have not changed for a while. */
async function refresh() {
  isWanted = true;
  if (isRefreshing) return;
  isRefreshing = true;
  clearTimeout(retry);
  while (isWanted && !document.hidden && page.isConnected) {
    const pause = refreshedAt + PAUSE_MS - Date.now();
    if (pause > 0) await new Promise(done => setTimeout(done, pause));
    isWanted = false;
    refreshedAt = Date.now();
    if (!isLeaving) await refreshPage();
    preview(document.querySelector("body > dialog form"));
  }
  isRefreshing = false;
}

async function refreshPage() {
  const form = page.querySelector("form[data-preview]"); // only the form can ask for the page that it has led to
  if (form !== null) return preview(form);
  showPage(await load(location.href));
}

function showPage({ html, fault }) {
  if (fault) return showOutdated(fault, html);
  morph(page, html.querySelector("#page"));
  document.title = html.title;
  document.querySelector("link[rel=icon]").href = html.querySelector("link[rel=icon]").getAttribute("href");
  document.body.className = html.body.className;
  heardAt = Date.now();
  outdated = "";
  countSelected();
  speak();
  if (page.querySelector("[data-unanswered]")) refreshLater(); // a busy node can answer later
}

function refreshLater() {
  clearTimeout(retry);
  retry = setTimeout(refresh, SILENT_MS);
}

setInterval(refresh, MINUTE_MS); // "5 minutes ago" must go on, too

// ---------------------------------------------------------------- a page that is not current

let outdated = "";

/** Turn the page gray, and say why. The next refresh that succeeds ends this. */
function showOutdated(fault, html) {
  outdated = fault;
  document.body.classList.add("old");
  showNotice(document.body, fault, html);
  for (const sign of all(page, "use[href='#m-on']")) sign.setAttribute("href", "#m-old");
  for (const answer of all(page, "[data-then]")) answer.textContent = answer.dataset.then;
  sayOld("Not current");
}

function showNotice(root, fault, html) {
  root.classList.add("outdated");
  for (const notice of all(root, "[data-outdated]")) notice.hidden = notice.dataset.outdated !== fault;
  for (const cause of all(root, "[data-cause]")) cause.textContent = html?.querySelector("h2")?.textContent ?? "";
  for (const link of all(root, "[data-sign-in]")) link.search = new URLSearchParams({ back: location.pathname + location.search });
  if (fault === "silent" || fault === "refused") refreshLater();
}

function sayOld(words) {
  const fresh = document.querySelector(".fresh");
  if (fresh !== null) { fresh.textContent = words; fresh.classList.add("late"); }
}

let stream = null, heardAt = Date.now(), listenedAt = 0, shownAt = 0;

function listen() {
  stream?.close();
  stream = document.hidden || !page.isConnected ? null : new EventSource("/live");
  listenedAt = Date.now();
  for (const kind of ["open", "changed", "alive"]) {
    stream?.addEventListener(kind, () => {
      if (kind !== "alive" || Date.now() - heardAt > SILENT_MS) refresh();
      heardAt = Date.now();
    });
  }
  stream?.addEventListener("error", event => { if (event.target.readyState === EventSource.CLOSED) refresh(); });
}

function checkStream() {
  if (document.hidden || outdated === "signed-out") return;
  const silence = Date.now() - heardAt;
  if (Math.min(silence, Date.now() - listenedAt) > RECONNECT_MS) listen(); // a new connection may reach another node
  if (Math.min(silence, Date.now() - shownAt) > LOST_MS && !outdated) showOutdated("silent");
  if (silence > SILENT_MS && !outdated) sayOld(`This page is ${Math.round(silence / 1000)} s old.`);
}

setInterval(checkStream, 1000);
addEventListener("unhandledrejection", () => showOutdated("refused")); // a refresh that has crashed is not live
document.addEventListener("visibilitychange", () => { shownAt = Date.now(); listen(); checkStream(); });

// ---------------------------------------------------------------- for those who hear the page

const summary = () => all(document, ".vital a, .answer").map(one => one.textContent.trim()).join("; ");
let said = summary(), speakLater = 0, spokeAt = 0;

/** Tell a screen reader the new answers, at most every ten seconds. */
function speak() {
  clearTimeout(speakLater);
  const now = summary(), place = document.querySelector("#spoken");
  if (now === said || place === null) return;
  speakLater = setTimeout(() => { said = now; spokeAt = Date.now(); place.textContent = now; }, Math.max(spokeAt + SPEAK_MS - Date.now(), 0));
}

// ---------------------------------------------------------------- dialogs and forms

let previewLater = 0, surprisedAt = 0, isSending = false;
let isLeaving = false; // the object of this page is being deleted, so the page must not ask for it again
const NEW = " (new)";
const consequences = root => all(root, "#follows tbody tr, #follows dd");

/** Show the consequences of a form again. One request runs at a time, so that a slow one is not overtaken forever. */
async function preview(form) {
  if (form === null) return;
  form.isStale = true;
  if (form.isPreviewing) return;
  form.isPreviewing = true;
  while (form.isStale && form.isConnected && !isSending) {
    form.isStale = false;
    const edits = form.edits, response = await send(form, null, PREVIEW_TIMEOUT_MS);
    if (edits !== form.edits || !form.isConnected) continue;
    if (!response.fault && form.previewedEdits === edits) markNew(form, response.html);
    form.previewedEdits = edits;
    showForm(form, response);
  }
  form.isPreviewing = false;
}

/** Mark the consequences that the cluster has added. A mark stays, because nobody knows whether it was seen. */
function markNew(form, html) {
  if (form.querySelector("#follows .verdict") === null) return;
  const known = consequences(form).map(row => row.textContent);
  for (const row of consequences(html).filter(row => !known.includes(row.textContent))) {
    if (!known.includes(row.textContent + NEW)) surprisedAt = Date.now();
    (row.lastElementChild ?? row).append(NEW);
  }
}

function showForm(form, response) {
  const dialog = form.closest("body > dialog"), fresh = response.html?.querySelector("dialog");
  if (dialog === null) return showPage(response);
  if (response.fault || !fresh) return showNotice(dialog, response.fault || "gone", response.html);
  morph(dialog, fresh);
  dialog.className = fresh.className;
}

async function openDialog(url) {
  const dialog = (await load(url, null, DIALOG_TIMEOUT_MS)).html?.querySelector("dialog");
  if (!dialog) { location.href = url; return; } // that page, or the browser, says what is wrong
  document.querySelector("body > dialog")?.remove();
  identify(dialog);
  dialog.addEventListener("close", () => dialog.open || dialog.remove());
  showModal(dialog);
  dialog.querySelector("#use-keys")?.toggleAttribute("checked", localStorage.getItem("keys") !== "off");
}

function showModal(dialog) {
  dialog.removeAttribute("open");
  document.body.append(dialog);
  dialog.showModal();
}

/** Send a dialog. It stays open until the cluster has responded, and opens again if the change was not made. */
async function sendDialog(form, button) {
  const dialog = form.closest("dialog"), isModal = !page.contains(dialog), isChange = button.value === "it";
  const path = form.getAttribute("action");
  isSending = true;
  isLeaving = isChange && dialog.hasAttribute("data-ends") && location.pathname === path.replace(/\/[^/]*$/, "");
  dialog.ariaBusy = true;
  const response = await send(form, button);
  dialog.ariaBusy = null;
  isSending = false;
  if (response.fault === "signed-out") return document.body.replaceWith(response.html.body); // it keeps the text
  if (!response.fault && response.html.querySelector("dialog") === null) { // the change was made
    if (isLeaving || !isModal) { location.href = response.url; return; }
    dialog.close();
    return refresh();
  }
  isLeaving = false;
  if (isModal && !dialog.open) showModal(dialog);
  if (response.fault && isChange) form.elements.unsure.disabled = form.querySelector("#unsure").hidden = false;
  showForm(form, response);
  form.previewedEdits = form.edits;
  form.querySelector("#problems").scrollIntoView({ block: "nearest" });
}

/** Send a form that leads to another page. If the node does not respond, the page keeps the text until it does. */
async function submitWhenReachable(form, button) {
  isSending = true;
  while ((await load("/static/icon.svg")).fault === "silent") {
    sayOld("The node does not respond. Your text is sent as soon as it does.");
    await new Promise(done => setTimeout(done, PAUSE_MS));
  }
  form.isReachable = true;
  form.requestSubmit(button);
  form.isReachable = isSending = false;
}

function forgetLastResult(form) {
  clearTimeout(previewLater);
  form.edits = (form.edits ?? 0) + 1; // a preview that is under way is outdated
  for (const kept of all(form, "[data-keep]")) kept.removeAttribute("data-keep");
}

document.addEventListener("submit", event => {
  const form = event.target, button = event.submitter;
  if (form.method !== "post" || form.isReachable || !page.isConnected) return;
  event.preventDefault();
  if (isSending) return; // a second click must not make the change twice
  forgetLastResult(form);
  if (form.closest("dialog") !== null && button.name !== "back_to") sendDialog(form, button);
  else submitWhenReachable(form, button);
});

document.addEventListener("input", event => {
  const form = event.target.closest("form[data-preview]");
  if (form === null) return;
  forgetLastResult(form);
  previewLater = setTimeout(() => preview(form), 300);
});

function closeMenus(except) {
  for (const menu of all(document, "details:is(.menu, .who)[open]")) {
    if (menu === except) continue;
    if (menu.contains(document.activeElement)) menu.querySelector("summary").focus();
    menu.open = false;
  }
}

document.addEventListener("keydown", event => { if (event.key === "Escape") closeMenus(); });

document.addEventListener("click", event => {
  const link = event.target.closest("a");
  closeMenus(link === null ? event.target.closest("details") : null);
  if (link === null || event.ctrlKey || event.metaKey || event.shiftKey) return;
  if (link.matches("body > dialog [data-close]")) link.closest("dialog").close();
  else if (link.hasAttribute("data-dialog")) openDialog(link.href);
  else return;
  event.preventDefault();
});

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
  const rows = [...document.querySelectorAll("main tbody th[scope=row] a, main .log a")].filter(link => link.offsetParent !== null);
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

identify(page);
listen();
