// What the CLI and the leader both know about `skein map --resume` (K17).

import type { Labels } from "../model.ts";

/**
 * A hidden label on every map of a command, so that a later `--resume` can find it. Its value is a hash of the
 * submitter's directory and the program. Arguments and variables may be secret, so only the leader compares those.
 */
export const resumeLabel = "skein.resume";

export function withoutResumeLabel<View extends { readonly labels: Labels }>(view: View): View {
  if (!(resumeLabel in view.labels)) return view;
  const { [resumeLabel]: _, ...labels } = view.labels;
  return { ...view, labels };
}
