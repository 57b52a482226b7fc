// Says that a job got more memory than it asked for, which explains why a task ran twice.

import { sizeText } from "../../protocol/text.ts";
import type { JobView } from "../../protocol/views.ts";
import type { Cli } from "../invocation/cli.ts";

export function sayRaised({ memoryRaisedMiB: mib }: JobView, cli: Cli): void {
  if (mib === undefined) return;
  cli.say(
    `A task ran out of memory, so the job's memory was raised to ${sizeText(mib * 2 ** 20)}.`,
  );
}
