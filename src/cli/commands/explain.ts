// skein explain CODE: explains an error code or a task's end reason.

import type { Command } from "commander";
import { errorCauses } from "../../protocol/error-causes.ts";
import { errorKinds, isErrorCode, type ErrorCode } from "../../protocol/errors.ts";
import { endReasons, type EndReason } from "../../protocol/model.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { described, jsonOption, showOptions, type WordParser } from "../invocation/options.ts";
import { fieldList } from "../text/render.ts";
import type { Style } from "../text/style.ts";

const reasons: readonly EndReason[] = Object.values(endReasons);

/** Accepts any word, and lists the known codes for completion. */
const codeOf: WordParser = Object.assign((text: string) => text, {
  words: [...new Set([...Object.keys(errorKinds), ...reasons.map(({ name }) => name)])],
});

export function defineExplain(explain: Command, cli: Cli): void {
  described(explain, "Explain an error code or a task's end reason, and what to do about it.", [
    "skein explain journal_full",
    "skein explain worker_lost",
  ]);
  showOptions(jsonOption(explain))
    .argument("[code]", "a code from an error or the API; omit it to list all codes", codeOf)
    .action((code: string | undefined, { json }: { readonly json?: boolean }) => {
      if (code === undefined) return listAll(json ?? false, cli);
      const reason = reasons.find(({ name }) => name === code);
      // If a word is both an error code and an end reason, users more likely mean the error.
      if (isErrorCode(code)) {
        const { title, status, exit, retryable, hint } = errorKinds[code];
        if (!json) return void cli.print(errorPage(code, cli.out));
        return cli.json({ code, title, cause: errorCauses[code], hint, status, exit, retryable });
      }
      if (!reason) {
        throw usageError(`"${code}" is not a Skein error code.`, "`skein explain` lists them.");
      }
      if (json) return cli.json(reason);
      cli.print(reasonPage(reason, cli.out));
    });
}

function listAll(json: boolean, cli: Cli): void {
  const titles = Object.entries(errorKinds).map(([code, { title }]) => [code, title] as const);
  if (json) return cli.json({ items: titles.map(([code, title]) => ({ code, title })) });
  cli.print(fieldList(titles, cli.out));
}

function errorPage(code: ErrorCode, style: Style): string {
  const { title, status, exit, retryable, hint } = errorKinds[code];
  const again = retryable
    ? "the same request may succeed later"
    : "the same request will fail again";
  const page = fieldList(
    [
      ["why", errorCauses[code]],
      ["fix", hint],
      ["retry", again],
      ["codes", `exit ${exit}, HTTP ${status}`],
    ],
    style,
  );
  return `${style.bold(`${code}: ${title}.`)}\n\n${page}`;
}

function reasonPage({ name, text, state, retry, charged }: EndReason, style: Style): string {
  const again = charged
    ? "if the job allows more attempts (--attempts)"
    : "always: it does not count against the task's attempts";
  const page = fieldList(
    [
      ["state", state],
      ["retry", retry ? again : "never: another attempt would have the same outcome"],
    ],
    style,
  );
  return `${style.bold(`${name}: ${text}.`)}\n\n${page}`;
}
