// Jobs that have left the state, as the archive keeps them: feed.ts wrote these rows.

import type { JobSpec } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { JobRow } from "../../archive/archive.ts";
import { commandOf, wholeCommandOf } from "./view.ts";

/** The view, and the spec beside it. */
interface RowJson extends JobView {
  readonly spec: JobSpec;
}

export function viewOfRow(row: JobRow): JobView {
  const { spec, ...view } = JSON.parse(row.json) as RowJson;
  // Older rows do not say a reason.
  const reason = view.reason ?? null;
  return { ...view, ...commandOf(spec.code), reason, retired: row.retired };
}

export function wholeViewOfRow(row: JobRow): JobView {
  return { ...viewOfRow(row), ...wholeCommandOf(specOfRow(row).code) };
}

export function specOfRow(row: JobRow): JobSpec {
  return (JSON.parse(row.json) as RowJson).spec;
}
