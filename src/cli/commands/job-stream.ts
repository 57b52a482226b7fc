// skein job stream: prints the values that a job emits.

import type { Command } from "commander";
import type { StreamItem } from "../../client/index.ts";
import { shortId } from "../../text/format.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { jsonLineOf, type Cli } from "../invocation/cli.ts";
import { taskArgument } from "../invocation/id-arguments.ts";
import { clusterOptions, described } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

interface StreamOptions extends ClusterOptions {
  readonly after?: string;
  readonly json?: boolean;
}

export function defineStream(stream: Command, cli: Cli): void {
  described(
    stream,
    "Print the values that a job emits with ctx.emit, until it finishes. Exits with 1 unless it has succeeded.",
    ["skein job stream 4f2a", "skein job stream 4f2a/17 --json"],
  );
  stream
    .argument("<job[/task]>", "job id, or a prefix of it")
    .option("--after <cursor>", "resume after the item that has this cursor")
    .option("--json", "print each value, reset and gap as a line of JSON, with its cursor");
  clusterOptions(stream).action(async (text: string, options: StreamOptions) => {
    const { signal } = cli.io;
    const name = taskArgument(text);
    const client = await cli.client(options);
    const { id, tasks } = await client.job(name.job, { signal });
    if (name.task === undefined && tasks > 1) {
      const hint = `Specify one, as in \`skein job stream ${shortId(id)}/0\`.`;
      throw usageError(`The job has ${tasks} tasks, and each has its own stream.`, hint);
    }
    const { writeRecord } = await import("../task-output/follow-task.ts");
    const { toPlain } = await import("../../values/decode.ts");
    const { encodeValue } = await import("../../values/encode.ts");
    const { task = 0 } = name;
    let isEmpty = options.after === undefined;
    const onEnd = () => isEmpty && cli.say(cli.err.dim(`${shortId(id)} emitted nothing.`));
    for await (const sent of client.taskStream(id, task, { after: options.after, signal, onEnd })) {
      const item: StreamItem = JSON.parse(toPlain(encodeValue(sent)));
      isEmpty = false;
      // The escapes are those of JSON, so a program parses the same value.
      const line = options.json ? visibleText(jsonLineOf(item)) : lineOf(item, cli);
      const to = options.json || item.kind === "value" ? "stdout" : "stderr";
      // Unlike `cli.print`, this waits for a slow reader.
      await writeRecord({ stream: to, bytes: Buffer.from(`${line}\n`) }, cli);
    }
  });
}

function lineOf(item: StreamItem, { out, err }: Cli): string {
  if (item.kind === "gap") return err.dim(item.message);
  if (item.kind === "value")
    return `${out.dim(visibleText(item.step ?? "-"))}\t${visibleText(JSON.stringify(item.value))}`;
  const what = item.step === null ? "The code outside steps" : `Step ${JSON.stringify(item.step)}`;
  return err.dim(`${visibleText(what)} runs again, so its earlier values no longer count.`);
}
