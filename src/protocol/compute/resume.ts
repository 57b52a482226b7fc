// What the CLI and the leader both know about `skein map --resume` (K17).

import type { Labels } from "../model.ts";

/**
 * A hidden label on every map of a command, so that a later `--resume` can find it. Its value is a hash of the
 * submitter's directory and the program. Arguments and variables may be secret, so only the leader compares those.
 */
export const resumeLabel = "skein.resume";

/** A hidden label with an ID:VERSION for each local script of the command. It has no effect on what is reused. */
export const scriptsLabel = "skein.scripts";

export interface ScriptOrigin {
  /** The `scriptsLabel` of the job that produced a result. */
  readonly versions: string;
  /** Set if the task may have started after the scripts were edited. */
  readonly mayBeNewer?: true;
}

export function withoutResumeLabels<View extends { readonly labels: Labels }>(view: View): View {
  if (!(resumeLabel in view.labels)) return view;
  const { [resumeLabel]: _resume, [scriptsLabel]: _scripts, ...labels } = view.labels;
  return { ...view, labels };
}
