// The timeline's sentence for each change of a service.

import type { ServiceNote } from "../../../../core/note.ts";
import { whom } from "../../../../display/whom.ts";
import type { EventLevel } from "../../../../protocol/event.ts";

interface EventText {
  readonly text: string;
  readonly level: EventLevel;
  readonly by?: string;
}

export function serviceText(note: ServiceNote): EventText {
  const { record, change, audited } = note;
  const by = audited && "by" in change ? change.by : "";
  const text = `Service ${record.name} ${whatHappened(note)}${by && `, requested by ${whom(by)}`}`;
  const isWarning = change.kind === "rolledBack" || change.kind === "replacing";
  const level = change.kind === "failed" ? "bad" : isWarning ? "warn" : "info";
  return { text, level, ...(by && { by }) };
}

function whatHappened({ record, change }: ServiceNote): string {
  const { min, max, wanted } = record.replicas;
  switch (change.kind) {
    case "deployed":
      return `is deploying v${change.version}`;
    case "rolledBack":
      return `is rolling back to v${change.version}`;
    case "promoted":
      return `promoted v${change.version} to the current version`;
    case "failed": {
      const why = record.versions.find(({ number }) => number === change.version)?.failure?.text;
      const rest = record.current === 0 ? "" : `; it remains at v${record.current}`;
      return `abandoned v${change.version}: ${why ?? "it did not start"}${rest}`;
    }
    case "set": {
      const routes = record.routes.map(({ host, path }) => host + path).join(" ");
      const count = min === max ? `${min}` : `${min} to ${max}`;
      return `has ${count} ${max === 1 ? "replica" : "replicas"} and ${routes ? `serves ${routes}` : "no route"}`;
    }
    case "scaled":
      return `scaled from ${change.from} to ${wanted} ${wanted === 1 ? "replica" : "replicas"}: ${change.why}`;
    case "replacing":
      return `is replacing unhealthy replica ${change.task} of v${change.version}`;
    case "removing":
      return "is being removed";
    case "removed":
      return "was removed";
    case "noted":
      return "is unchanged";
    default:
      return change satisfies never;
  }
}
