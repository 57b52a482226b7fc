// Makes the reference of the SDK from the package's exports and their doc comments.

import { routes } from "../../src/protocol/routes.ts";
import { readEntryPoints, type EntryPoint, type Export, type Member } from "./exports.ts";
import { anchorOf, blocks, code, fenced, link, oneLine, page, prose, table } from "./markdown.ts";

/** Where the page describes each export and each member. Everything is described once. */
interface Homes {
  readonly all: readonly Export[];
  /** The heading for the place of an export. */
  readonly headings: ReadonlyMap<string, string>;
  /** The export that describes the member at a place. */
  readonly owners: ReadonlyMap<string, Export>;
}

const groups = ["Functions", "Classes", "Constants", "Options", "Types", "Responses"] as const;

function groupOf({ kind, name }: Export): (typeof groups)[number] {
  if (kind === "function") return "Functions";
  if (kind === "class") return "Classes";
  if (kind === "constant") return "Constants";
  if (name.endsWith("Options")) return "Options";
  return name.endsWith("View") ? "Responses" : "Types";
}

export function sdkPage(): string {
  const entries = readEntryPoints().map(sorted);
  const homes = homesOf(entries);
  const described = new Set<string>();
  const isNew = ({ place }: Export) => !described.has(place) && described.add(place);
  return page(
    "SDK",
    "the exports of the package and their doc comments",
    `This page lists everything that a program can import. [Scripts](../scripts.md) teaches it by example. A \`?\` marks an optional member.
Types that end in \`View\` are HTTP API responses, and every master describes their nested fields at \`/v1/reference\`.
That page also documents the query and body of each route, which the client's signatures refer to by route name.`,
    table(
      ["module", "purpose"],
      entries.map(({ name, comment }) => [link(code(name), `Module ${name}`), summaryOf(comment)]),
    ),
    ...entries.flatMap((entry) => [
      `## Module ${entry.name}`,
      commentText(entry.comment),
      indexOf(entry, homes),
      ...entry.exports.filter(isNew).map((one) => exportSection(one, entry, homes)),
    ]),
  );
}

/** Functions and classes keep the entry point's order, which begins with what a reader needs first. */
function sorted(entry: EntryPoint): EntryPoint {
  const exports = groups.flatMap((group) =>
    entry.exports
      .filter((one) => groupOf(one) === group)
      .toSorted((a, b) => (a.kind === "type" ? a.name.localeCompare(b.name, "en") : 0)),
  );
  return { ...entry, exports };
}

function homesOf(entries: readonly EntryPoint[]): Homes {
  const headings = new Map<string, string>();
  for (const entry of entries) {
    for (const { name, place } of entry.exports) {
      const isTaken = [...headings.values()].some((other) => anchorOf(other) === anchorOf(name));
      if (!headings.has(place)) headings.set(place, isTaken ? `${name} (${entry.name})` : name);
    }
  }
  const all = entries.flatMap((entry) => entry.exports);
  const owners = new Map<string, Export>();
  for (const one of all) {
    for (const { place, ownerPlace } of one.members) {
      const declaring = all.find((other) => other.place === ownerPlace && other.members.length > 0);
      if (place !== "" && !owners.has(place)) owners.set(place, declaring ?? one);
    }
  }
  return { all, headings, owners };
}

function linkTo({ name, place }: Export, homes: Homes, text = name): string {
  return link(code(text), homes.headings.get(place) ?? name);
}

function indexOf(entry: EntryPoint, homes: Homes): string {
  return groups
    .flatMap((title) => {
      const links = entry.exports
        .filter((one) => groupOf(one) === title)
        .map((x) => linkTo(x, homes));
      return links.length === 0 ? [] : `- **${title}:** ${links.join(", ")}`;
    })
    .join("\n");
}

function exportSection(one: Export, entry: EntryPoint, homes: Homes): string {
  const ownerOf = (member: Member) => homes.owners.get(member.place) ?? one;
  const own = one.members.filter((member) => ownerOf(member).place === one.place);
  const others = new Set(one.members.map(ownerOf).filter(({ place }) => place !== one.place));
  const inherited = [...others].map((owner) => {
    const names = one.members.filter((member) => ownerOf(member) === owner).map(({ name }) => name);
    const isWhole = names.length === owner.members.length && names.length > 20;
    return `From ${linkTo(owner, homes)}: ${isWhole ? "all members" : names.map(code).join(", ")}.`;
  });
  const rowOf = (member: Member) => [
    code(member.isOptional ? `${member.name}?` : member.name),
    typeCell(member, entry, homes),
    prose(member.comments.join(" ")),
  ];
  const calls = own.filter(isCall).map((call) => ({ ...call, text: callText(one, call) }));
  // The client has too many calls to be read in their order.
  if (one.name === "Client") calls.sort((a, b) => a.name.localeCompare(b.name, "en"));
  const bare = calls.filter(({ text }) => text === "").map(signatureOf);
  return blocks(
    `### ${homes.headings.get(one.place)}`,
    one.declaration && fenced("ts", one.declaration),
    ...one.comments.map(commentText),
    table(["member", "type", "meaning"], own.filter((member) => !isCall(member)).map(rowOf)),
    ...inherited,
    bare.length === 0 ? "" : fenced("ts", bare.join("\n")),
    ...calls
      .filter(({ text }) => text !== "")
      .flatMap((call) => [
        `#### ${one.name}.${call.name}`,
        fenced("ts", signatureOf(call)),
        call.text,
      ]),
  );
}

/** An example does not fit into a table, so a property that has one gets a section like a method. */
function isCall({ isMethod, comments }: Member): boolean {
  return isMethod || comments.some((comment) => /@example|@throws/.test(comment));
}

function signatureOf({ name, isMethod, declaration }: Member): string {
  return isMethod ? declaration : `${name}: ${declaration}`;
}

/** A type that is just the name of an export links to it. */
function typeCell({ declaration, isOptional }: Member, entry: EntryPoint, homes: Homes): string {
  const text = oneLine(declaration.replaceAll(/\/\*\*[^]*?\*\//g, ""))
    .replaceAll(/^\| |\breadonly /g, "")
    .replace(/^undefined \| | \| undefined$/, (found) => (isOptional ? "" : found))
    .replaceAll(/(\?: [^;?]+) \| undefined;/g, "$1;")
    .replace(/^\((\(.*=>.*)\)$/, "$1");
  const name = text.replace(/<.*>$|\[\]$/, "");
  const target = [...entry.exports, ...homes.all].find((one) => one.name === name);
  return target ? linkTo(target, homes, text) : code(text);
}

/** The client's methods have the names of their routes. */
function callText(owner: Export, { name, comments }: Member): string {
  const route = Object.entries(routes).find(
    ([key]) => owner.name === "Client" && key === name,
  )?.[1];
  return blocks(
    blocks(...comments.map(commentText)) || prose(route?.summary.replace(/\.?$/, ".") ?? ""),
    route ? `Route: ${code(`${route.method} ${route.path}`)}.` : "",
  );
}

const summaryOf = (comment: string): string => prose(comment.split("\n\n")[0] ?? "");

function commentText(comment: string): string {
  return blocks(
    ...comment.split(/(?=@(?:example|throws)\b)/).map((part) => {
      const [, tag, text = ""] = /^(?:@(\w+)\s)?([^]*)$/.exec(part.trim()) ?? [];
      if (tag === "example") return fenced("ts", text);
      return prose(tag ? `${tag.charAt(0).toUpperCase()}${tag.slice(1)}: ${text}` : text);
    }),
  );
}
