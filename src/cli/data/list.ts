// Renders `skein data list`: the table of names, and the page of one name.

import { whom } from "../../display/whom.ts";
import type { NameDetailView, NameView } from "../../protocol/data/data-views.ts";
import type { Cli } from "../invocation/cli.ts";
import { ago, duration, plural, shortId, sizeText } from "../../text/format.ts";
import { fieldList, table } from "../text/render.ts";
import { oneLine } from "./transfer.ts";

type Payload = NameDetailView["payloads"][number];

export function namesTable(names: readonly NameView[], cli: Cli): string {
  const now = cli.io.now();
  return table<NameView>(
    [
      { title: "NAME", cell: ({ name }) => name, shrinks: true },
      { title: "KIND", cell: kindOf },
      { title: "SIZE", cell: ({ size }) => sizeText(size), align: "right" },
      { title: "BY", cell: ({ by }) => by, shrinks: true },
      { title: "STORED", cell: ({ kept }) => ago(kept, now), spare: true },
      { title: "EXPIRES", cell: (view) => expiryOf(view, now) },
    ],
    names,
    cli.out,
  );
}

export function namePage(view: NameDetailView, cli: Cli): string {
  const now = cli.io.now();
  const fields = fieldList(
    [
      ["name", view.name, "verbatim"],
      ["kind", kindOf(view)],
      ["size", sizeText(view.size)],
      ["stored", `${ago(view.kept, now)} by ${whom(view.by)}`],
      ["expires", expiryOf(view, now)],
      ["used by", view.jobs.map(shortId).join(", ") || "no job"],
    ],
    cli.out,
  );
  if (view.payloads.length === 0) return fields;
  const files = table<Payload>(
    [
      { title: "FILE", cell: ({ name }) => oneLine(name ?? "(the value)"), shrinks: true },
      { title: "SIZE", cell: ({ size }) => (size === null ? "" : sizeText(size)), align: "right" },
      { title: "COPIES", cell: (payload) => copiesOf(payload, cli), prose: true },
    ],
    view.payloads,
    cli.out,
  );
  return `${fields}\n${files}`;
}

function kindOf({ kind, files }: NameView): string {
  return kind === "value" && files > 0 ? `value, ${plural(files, "file")}` : kind;
}

function expiryOf({ until }: NameView, now: number): string {
  return until === null ? "never" : `in ${duration(Date.parse(until) - now)}`;
}

function copiesOf({ workers, masters, away, store }: Payload, { out }: Cli): string {
  const locations = [
    ...(store ? [`the ${store}`] : []),
    ...workers,
    ...masters.map((id) => `master ${id}`),
    ...away.map((id) => `${id} ${out.yellow("(away)")}`),
  ];
  return locations.join(", ") || out.red("none");
}
