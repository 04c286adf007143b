// The messages tab: continues a paused search, and runs the live tail. Searching works without it.
"use strict";

(() => {
  const { from, offset, time } = document.querySelector("form.search").elements;
  const results = document.getElementById("results");
  const tailRows = 500;
  const find = (selector) => results.querySelector(selector);

  function showFault(text) {
    Object.assign(find("#records-fault"), { textContent: "▲ " + text, hidden: !text });
  }

  // Only one start position applies, and the form shows which.
  function startFrom(name) {
    from.value = name;
    for (const field of [offset, time]) if (field.name !== name) field.value = "";
  }
  from.addEventListener("change", () => startFrom(from.value));
  for (const field of [offset, time]) {
    field.addEventListener("input", () => {
      if (field.value) startFrom(field.name);
      else if (from.value === field.name) from.value = "newest";
    });
  }

  async function continueSearch() {
    for (let link; (link = find("[data-paused]")); ) {
      const request = new AbortController();
      const stop = Object.assign(document.createElement("button"), { type: "button", textContent: "Stop search", onclick: () => request.abort() });
      link.replaceWith(stop);
      try {
        const response = await fetch(link.href, { signal: request.signal });
        if (!response.ok) throw new Error("the console responded with HTTP " + response.status);
        const page = new DOMParser().parseFromString(await response.text(), "text/html");
        const focused = document.activeElement;
        for (const row of results.querySelectorAll(".record")) page.getElementById(row.id)?.replaceWith(row); // it may be open
        results.replaceChildren(...page.getElementById("results").childNodes);
        barnabas.colourPreviews(results);
        focused.focus({ preventScroll: true });
      } catch (error) {
        stop.replaceWith(link);
        if (!request.signal.aborted) showFault("The search was interrupted: " + error.message);
        return;
      }
    }
  }

  function offerTail() {
    const button = find("button[data-url]");
    if (!button) return;
    const status = find('[role="status"]');
    const url = new URL(button.dataset.url, location.href);
    const rows = find("#rows");
    const waiting = document.createElement("div"); // new rows, which would push an open record away
    let stream, records, skipped, laterTails;

    // Each tail holds one of the browser's six connections to the console, so the oldest gives way.
    const maxTails = 3;
    const tails = new BroadcastChannel("tails");
    tails.onmessage = () => {
      if (!stream || ++laterTails < maxTails) return;
      stop();
      showFault(`The tail was stopped, because ${maxTails} others were started in this browser.`);
    };

    function describe(state) {
      const parts = [state, `${records} new record${records === 1 ? "" : "s"}`];
      if (skipped) parts.push(`${skipped} offsets skipped to keep up`);
      if (waiting.firstChild) parts.push("close the open record to see the newest");
      status.textContent = parts.join(" · ");
    }

    function trim(list) {
      while (list.childElementCount > tailRows) list.lastElementChild.remove();
    }

    function showWaiting() {
      if (!waiting.firstChild || rows.querySelector(".record[open]")) return;
      barnabas.colourPreviews(waiting);
      rows.prepend(...waiting.childNodes);
      trim(rows);
      find(".records").hidden = false;
      find(".empty")?.remove();
    }

    function stop() {
      stream.close();
      stream = null;
      button.textContent = "Live tail";
      url.searchParams.delete("scan"); // the next tail starts at the end offsets
      describe("Tail stopped");
    }

    function receive(e) {
      const round = JSON.parse(e.data);
      records += round.records;
      skipped += round.skipped;
      waiting.insertAdjacentHTML("afterbegin", round.html); // from this server's templates, which escape
      trim(waiting);
      showWaiting();
      describe("Live");
      showFault((round.faults || []).join("; "));
    }

    function recordToggled() {
      if (!waiting.firstChild) return;
      showWaiting();
      describe(stream ? "Live" : "Tail stopped");
    }
    rows.addEventListener("toggle", recordToggled, { capture: true }); // the event does not bubble

    button.hidden = false;
    button.addEventListener("click", () => {
      if (stream) return stop();
      if (!url.searchParams.has("scan")) rows.replaceChildren(); // no unmarked gap
      waiting.replaceChildren();
      for (const row of rows.children) row.open = false;
      for (const link of results.querySelectorAll("[data-static]")) link.remove();
      records = skipped = laterTails = 0;
      tails.postMessage("started");
      button.textContent = "Stop tail";
      describe("Connecting");
      stream = new EventSource(url);
      stream.onmessage = receive;
      stream.onerror = () => {
        stop(); // reconnecting would repeat or miss records
        showFault("The connection was lost, or too many live tails are open.");
      };
    });
    addEventListener("pagehide", () => stream && stop());
  }

  continueSearch().then(offerTail);
})();
