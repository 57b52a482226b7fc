// A field for a date and a time of day, in the browser's time zone.

import type { ComponentProps } from "react";

export function TimeInput(props: ComponentProps<"input">) {
  // Without `max`, a year may have six digits, which no master reads.
  return <input type="datetime-local" step={1} max="9999-12-31T23:59:59" {...props} />;
}

/** The field's value for a time in ms since 1970. */
export function toField(wall: number): string {
  const offsetMs = new Date(wall).getTimezoneOffset() * 60_000;
  return new Date(wall - offsetMs).toISOString().slice(0, 19);
}

/** Formats the field's value, or a time in ms since 1970, as the API takes it. */
export const toWhen = (time: string | number): string =>
  new Date(time).toISOString().replace(".000Z", "Z");
