// skein journal acknowledge BATCH: ends the trouble of a loss of batches.

import type { Command } from "commander";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../../invocation/options.ts";
import { usageError } from "../../text/errors.ts";

const description = `Acknowledge that batches were lost, which ends that trouble.

First reconcile the time span that \`skein status\` shows. This command recovers
nothing. See BatchesLost in docs/runbooks.md.`;

export function defineAcknowledge(acknowledge: Command, cli: Cli): void {
  acknowledge.summary("acknowledge a loss of batches");
  described(acknowledge, description, ["skein journal acknowledge 4711"]);
  acknowledge.argument("<batch>", "the first lost batch, as shown by `skein status`");
  clusterOptions(jsonOption(acknowledge)).action(async (text: string, options: ClusterOptions) => {
    if (!/^[1-9]\d{0,14}$/.test(text)) {
      throw usageError(
        `${JSON.stringify(text)} is not a valid batch number.`,
        "`skein status` shows the command for each loss.",
      );
    }
    const batch = Number(text);
    await (await cli.client(options)).acknowledgeLoss(batch, { signal: cli.io.signal });
    if (options.json) cli.json({ batch, done: true });
    else cli.say(`${cli.err.symbols.ok} The loss at batch ${batch} is acknowledged.`);
  });
}
