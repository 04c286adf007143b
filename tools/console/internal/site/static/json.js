// Colours and folds JSON that the server has checked. It works on the text's tokens and never on
// parsed values, so large numbers, the order of keys and duplicate keys stay as written. Tokens
// reach the page only as text nodes.
"use strict";

barnabas.json = (() => {
  // A preview may end inside a string.
  const tokenPattern = /"[^"\\]*(?:\\.[^"\\]*)*\\?"?|[{}[\],:]|[^\s"{}[\],:]+/g;
  const tokensOf = (text) => text.match(tokenPattern) ?? [];
  const opens = (token) => token === "{" || token === "[";
  const closes = (token) => token === "}" || token === "]";

  // These keep the page responsive whatever the document's size. The rest is built when asked for.
  const membersAtOnce = 200;
  const levelsAtOnce = 32;
  const deepestIndent = 32;
  // An object or array starts unfolded if it has at most `tokens`, while `lines` are left.
  const limits = {
    default: { tokens: 2000, lines: 500 },
    all: { tokens: Infinity, lines: 5000 },
    none: { tokens: 0, lines: 0 },
  };

  function element(tag, className, ...children) {
    const e = Object.assign(document.createElement(tag), { className });
    e.append(...children);
    return e;
  }

  // Some encoders escape all but ASCII. What would be invisible or change the direction of text stays
  // escaped, and so do quotes and backslashes: the string remains JSON, with the same meaning.
  const escapePattern = /\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u[\da-f]{4}|\\./gi;
  const visible = /^(?!["\\\p{Default_Ignorable_Code_Point}])[\p{L}\p{M}\p{N}\p{P}\p{S}]$/u;
  function readable(token) {
    return token.replace(escapePattern, (escape) => {
      const character = JSON.parse(`"${escape}"`);
      return visible.test(character) ? character : escape;
    });
  }

  function coloured(tokens, at) {
    const token = tokens[at];
    if (token[0] === '"') return element("span", tokens[at + 1] === ":" ? "json-key" : "json-string", token);
    if (/^[-\d]/.test(token)) return element("span", "json-number", token);
    if (/^[tfn]/.test(token)) return element("span", "json-literal", token);
    return token;
  }

  // colour replaces the compact JSON in an element with the same text in colours.
  function colour(target) {
    const tokens = tokensOf(target.textContent);
    target.replaceChildren(...tokens.map((_, at) => coloured(tokens, at)));
  }

  // Tree shows the JSON in an element with a line for each member.
  class Tree {
    constructor(target) {
      this.target = target;
      this.tokens = tokensOf(target.textContent).map(readable);
      this.ends = new Map(); // from the position of an opening bracket to that of its closing one
      const open = [];
      this.tokens.forEach((token, at) => {
        if (opens(token)) open.push(at);
        if (closes(token)) this.ends.set(open.pop(), at);
      });
      this.nested = this.ends.size > 1;
      this.show("default");
    }

    // show builds the tree again, and unfolds what one of `limits` allows.
    show(unfolded) {
      this.target.replaceChildren(this.member(0, 0, { ...limits[unfolded], depth: levelsAtOnce }));
    }

    // A member starts with its key in an object, and with its value in an array.
    valueOf(member) {
      return this.tokens[member + 1] === ":" ? member + 2 : member;
    }

    endOf(member) {
      const value = this.valueOf(member);
      return this.ends.get(value) ?? value;
    }

    membersOf(value) {
      const members = [];
      for (let at = value + 1; at < this.ends.get(value); at = this.endOf(at) + 2) members.push(at);
      return members;
    }

    // The indentation is text, so that a selection has it too.
    line(depth, ...children) {
      const indent = 2 * Math.min(depth, deepestIndent);
      const line = element("div", "json-line", " ".repeat(indent), ...children);
      line.style.setProperty("--indent", indent + "ch");
      return line;
    }

    member(at, depth, limit) {
      limit.lines--;
      const value = this.valueOf(at);
      const end = this.endOf(at);
      const key = value === at ? [] : [coloured(this.tokens, at), ": "];
      const comma = this.tokens[end + 1] === "," ? "," : "";
      const first = this.line(depth, ...key, coloured(this.tokens, value));
      if (end > value + 1) {
        const unfolded = depth === 0 || (end - value <= limit.tokens && limit.lines > 0 && depth < limit.depth);
        return this.branch(first, value, depth, comma, unfolded ? limit : null);
      }
      first.append(end > value ? this.tokens[end] : "", comma);
      return first;
    }

    // branch is an object or array with members. Without a limit it starts folded.
    branch(first, value, depth, comma, limit) {
      const members = this.membersOf(value);
      const count = `${members.length} ${this.tokens[value] === "{" ? "key" : "item"}${members.length === 1 ? "" : "s"}`;
      const closing = this.tokens[this.ends.get(value)] + comma;
      const button = Object.assign(element("button", "json-fold"), { type: "button", ariaLabel: `${first.textContent.trim()} ${count}` });
      const summary = element("span", "json-summary", element("span", "json-count", count), closing);
      const inside = element("div", "");
      const limitFromHere = () => ({ ...limits.default, depth: depth + levelsAtOnce });
      const addMembers = (from, limit) => {
        const lines = members.slice(from, from + membersAtOnce).map((at) => this.member(at, depth + 1, limit));
        const rest = members.length - from - lines.length;
        inside.append(...lines);
        if (!rest) return inside.append(this.line(depth, closing));
        const more = Object.assign(element("button", "json-more", `Show more (${rest} left)`), { type: "button" });
        inside.append(this.line(depth + 1, more));
        more.onclick = () => {
          more.parentElement.remove();
          addMembers(from + membersAtOnce, limitFromHere());
          this.target.focus({ preventScroll: true });
        };
      };
      const unfold = (limit) => {
        if (limit && !inside.firstChild) addMembers(0, limit);
        button.ariaExpanded = summary.hidden = Boolean(limit);
        inside.hidden = !limit;
      };
      button.onclick = summary.onclick = () => unfold(inside.hidden ? limitFromHere() : null);
      first.prepend(button);
      first.append(summary);
      unfold(limit);
      return element("div", "", first, inside);
    }
  }

  return { colour, Tree };
})();
