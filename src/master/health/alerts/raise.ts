// Creates the alerts that the health checks return.

import type { Alert, FactsOf, NamedAlert } from "../../../protocol/model/alerts.ts";
import { alertTable, type AlertName } from "../../../protocol/alerts.ts";

/** `FactsOf` says which alerts must have facts. */
type Fields<Name> = Omit<Partial<Alert>, "name" | "text"> &
  (Name extends keyof FactsOf ? { readonly facts: FactsOf[Name] } : unknown);

/** Creates an alert that is recorded if it persists. */
export function raise<Name extends AlertName>(
  name: Name,
  text: string,
  fields: Fields<Name>,
): NamedAlert {
  return {
    name,
    about: "",
    level: alertTable[name].level,
    text,
    hint: null,
    link: null,
    ...fields,
  };
}

/** Creates an alert that is only shown. */
export function bad(text: string, hint: string | null = null, link: string | null = null): Alert {
  return { level: "bad", text, hint, link };
}

export function warn(text: string, hint: string | null = null, link: string | null = null): Alert {
  return { level: "warn", text, hint, link };
}

/** The records that the journal gets for these alerts, if they persist. */
export function recordsOf(alerts: readonly Alert[]): NamedAlert[] {
  return alerts.flatMap(({ name, about = "", recordAs = [{}], ...alert }) =>
    name === undefined ? [] : recordAs.map((own) => ({ ...alert, name, about, ...own })),
  );
}

export function tasksWait(count: number): string {
  return count === 1 ? "1 task waits" : `${count} tasks wait`;
}

/** The dashboard page for these workers. */
export function workersLink([id = "", ...others]: readonly string[]): string {
  return others.length === 0 ? `/workers/${encodeURIComponent(id)}` : "/workers";
}
