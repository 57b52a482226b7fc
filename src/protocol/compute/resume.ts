// What the CLI and the leader both know about `skein map --resume` (K17).

import type { Labels } from "../model.ts";

/**
 * A hidden label on every `skein map`, so that a repeat or a `--resume` finds it. Its value is a hash of the
 * submitter's directory and the program or task. Arguments and variables may be secret, so only the leader compares those.
 */
export const resumeLabel = "skein.resume";

/** A hidden label of a resume with --allow-changes, which also reuses the results of other versions of sent files. */
export const changesLabel = "skein.changes";

/** Maps of 0.11.0 also have the label `skein.scripts`. */
export function withoutResumeLabels<View extends { readonly labels: Labels }>(view: View): View {
  if (!(resumeLabel in view.labels)) return view;
  const { [resumeLabel]: _a, [changesLabel]: _b, "skein.scripts": _c, ...labels } = view.labels;
  return { ...view, labels };
}
