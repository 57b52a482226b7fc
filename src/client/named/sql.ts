// Writes an enqueue or a message as a call of the outbox's SQL function, in the forms that database libraries take.

import { checkInputSize } from "../../protocol/apps/input-size.ts";
import { unsendable } from "../../values/sent-value.ts";
import { ChangedValue } from "../../values/bad-value.ts";
import { invalid } from "../../protocol/errors.ts";
import { topicAt } from "../../protocol/model/topics.ts";
import { senderFields } from "./calls-in-task.ts";
import { checkedJob } from "./plain-json.ts";
import type { SqlOptions, SqlStatement } from "./types.ts";

export function enqueueSql(task: string, input?: unknown, options: SqlOptions = {}): SqlStatement {
  const { schema = "skein", ...given } = options;
  // The name becomes part of the statement.
  if (typeof schema !== "string" || !/^[a-z_][a-z\d_]{0,62}$/.test(schema)) {
    throw invalid(
      "The schema option is not a valid schema name.",
      "Pass the value of skein_schema from the journal's URL.",
    );
  }
  const { json, fields } = checkedJob({ ...given, task, input });
  const { task: _task, id, converted, ...settings } = fields;
  // Only the cluster knows whether the task has a schema, and could refuse the row only after the commit.
  if (typeof converted === "string")
    throw unsendable(`The input of ${task}`, new ChangedValue(converted));
  // The function's own refusal would abort the caller's transaction.
  checkInputSize(new TextEncoder().encode(json).length);
  const topic = topicAt(task);
  const values = [topic ?? task, json, JSON.stringify({ ...settings, ...senderFields(given) })];
  // If the parameter had the type json, a driver would encode the text a second time.
  const parts = [
    `select "${schema}".${topic === undefined ? "enqueue" : "publish"}(`,
    "::text, ",
    "::text::json, options => ",
  ];
  if (id === undefined) parts.push("::text::json) as id");
  else {
    parts.push("::text::json, id => ", "::text) as id");
    values.push(id);
  }
  const text = parts.reduce((before, part, n) => `${before}$${n}${part}`);
  return { text, values, strings: Object.assign(parts, { raw: [...parts] }) };
}
