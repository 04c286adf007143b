// A record in a list or on its own page: colours, folding, copying and keys. Without this, a
// record still opens, into indented text.
"use strict";

(() => {
  const loadedSize = 4 << 20; // a larger record is shown only on its own page

  barnabas.colourPreviews = (root) => {
    for (const text of root.querySelectorAll('.text[data-syntax="json"]')) if (!text.firstElementChild) barnabas.json.colour(text);
  };

  function button(textContent, onclick) {
    return Object.assign(document.createElement("button"), { type: "button", textContent, onclick });
  }

  function copy({ target }) {
    const bytes = Uint8Array.from(atob(target.dataset.copy), (c) => c.charCodeAt(0));
    barnabas.copy(target, new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes)); // keeps a byte order mark
  }

  function addControls(record) {
    for (const control of record.querySelectorAll("[data-copy]")) Object.assign(control, { hidden: false, onclick: copy });
    for (const text of record.querySelectorAll('pre[data-syntax="json"]')) {
      if (text.firstElementChild) continue; // it was open before
      const tree = new barnabas.json.Tree(text);
      if (!tree.nested) continue;
      const tools = text.parentElement.querySelector(":scope > header .tools"); // a header has none
      tools?.prepend(button("Expand", () => tree.show("all")), button("Collapse", () => tree.show("none")));
    }
  }

  // A list has only the start of a large record. The rest comes from the record's own page.
  async function loadWhole(record) {
    const link = record.querySelector("a[data-size]");
    const body = record.querySelector(".record-body");
    if (!link || Number(link.dataset.size) > loadedSize || body.ariaBusy === "true") return;
    record.querySelector('[role="alert"]')?.remove();
    body.ariaBusy = "true";
    try {
      const response = await fetch(link.href);
      if (response.status === 404) throw new Error("it no longer exists");
      if (!response.ok) throw new Error("the console responded with HTTP " + response.status);
      const whole = new DOMParser().parseFromString(await response.text(), "text/html").querySelector(".record-body");
      if (!whole) throw new Error("the cluster has not responded yet");
      body.replaceWith(whole);
      delete link.dataset.size;
      link.textContent = "Record's page";
      addControls(record);
    } catch (error) {
      const textContent = `▲ Only the start of this record is shown: ${error.message}.`;
      body.before(Object.assign(document.createElement("p"), { className: "bad", role: "alert", textContent }));
    } finally {
      body.ariaBusy = "false";
    }
  }

  function toggled({ target }) {
    if (!target.matches(".record[open]")) return;
    addControls(target);
    loadWhole(target);
  }
  document.addEventListener("toggle", toggled, { capture: true }); // the event does not bubble

  // Keys: j and k or the arrows go from line to line, right opens, left and Escape close.
  addEventListener("keydown", (e) => {
    if (e.ctrlKey || e.metaKey || e.altKey || e.shiftKey || e.target.matches("input, textarea, select")) return;
    const record = e.target.closest(".record");
    const onLine = e.target.matches(".record > summary"); // elsewhere, the arrows scroll
    const key = (onLine && { ArrowDown: "j", ArrowUp: "k", ArrowRight: "open", ArrowLeft: "Escape" }[e.key]) || e.key;
    let next = record;
    if (key === "j") next = record ? record.nextElementSibling : document.querySelector(".record");
    else if (key === "k") next = record?.previousElementSibling;
    else if (record && (key === "open" || key === "Escape")) record.open = key === "open";
    else return;
    if (!next) return;
    e.preventDefault();
    next.firstElementChild.focus();
  });

  barnabas.colourPreviews(document);
  for (const record of document.querySelectorAll(".whole, .record[open]")) addControls(record);
})();
