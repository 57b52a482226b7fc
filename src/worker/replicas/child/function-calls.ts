// Runs a module's tasks for calls: one JSON value in, and one JSON value or a problem out (see
// protocol/services/calls.ts). Schema, codec, `setup` and `timeouts.run` work as they do in a job. Unlike
// there, many calls run at once.

import type { IncomingMessage, ServerResponse } from "node:http";
import { isInstance } from "../../../lib/untrusted.ts";
import { validateJson } from "../../../values/validate-json.ts";
import { asInput, codecMark } from "../../../values/codec.ts";
import { parseDuration } from "../../../protocol/units/duration.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { ServedFunction } from "../../../protocol/model/services.ts";
import { callHeaders } from "../../../protocol/services/calls.ts";
import { contextFor } from "../../slots/child/old-bundles.ts";
import { slotEnd, taskLog } from "../../slots/child/process-scope.ts";
import { taskNamed } from "../../slots/child/slot-module.ts";
import { ModuleProblem, type TaskDefinition } from "../../slots/child/slot-scope.ts";
import { serialise } from "../../slots/child/slot-result.ts";
import { toTaskError } from "../../outcomes/task-errors.ts";
import type { ReplicaOrder } from "../wire.ts";
import { CallContext, type ReplicaAccess } from "./call-context.ts";
import { type Handler, sendJson, sendProblem } from "./module-server.ts";
import { issuesText } from "../../slots/common/input-issues.ts";
import { timeSpan, truncateText } from "../../../text/format.ts";

interface Prepared {
  readonly task: TaskDefinition;
  readonly setup: unknown;
  /** 0 means no limit. */
  readonly runMs: number;
}

export class FunctionCalls {
  readonly #order: ReplicaOrder;
  readonly #access: ReplicaAccess;
  readonly #prepared = new Map<string, Prepared>();

  /** Runs the `setup` of every task, so that a replica is ready only when its models are loaded. */
  static async setUp(
    access: ReplicaAccess,
    order: ReplicaOrder,
    tasks: readonly TaskDefinition[],
  ): Promise<FunctionCalls> {
    const names = new Set(tasks.map(({ name }) => name));
    if (names.size > limits.functionsMax) {
      const problem = `it exports ${names.size} tasks, but a service can have at most ${limits.functionsMax}`;
      throw new ModuleProblem(problem, false);
    }
    const calls = new FunctionCalls(order, access);
    const kept = (name: string) => access.files.kept(name);
    const context = { worker: order.worker, signal: slotEnd.signal, log: taskLog, kept };
    for (const task of [...names].map((name) => taskNamed(name, tasks))) {
      const runMs = parseDuration(task.policy?.timeouts?.run ?? 0, "timeouts.run");
      calls.#prepared.set(task.name, { task, runMs, setup: await task.setup?.(context) });
    }
    return calls;
  }

  private constructor(order: ReplicaOrder, access: ReplicaAccess) {
    this.#order = order;
    this.#access = access;
  }

  get functions(): ServedFunction[] {
    return [...this.#prepared.values()].map(({ task }) => ({
      name: task.name,
      repeatable: (task.policy?.retry?.attempts ?? 1) > 1,
    }));
  }

  stop(): void {
    slotEnd.abort(new Error("the replica is stopping"));
  }

  readonly handle: Handler = (request, response, returned) => {
    void this.#answer(request, response).finally(returned);
  };

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const name = String(request.headers[callHeaders.call]);
    try {
      const prepared = this.#prepared.get(name);
      if (!prepared) {
        throw new SkeinError(
          "unknown_service",
          `${this.#order.serves.service} has no function "${name}".`,
        );
      }
      const input = await this.#inputOf(prepared.task, await readBody(request));
      if (!response.destroyed) await this.#run(prepared, input, request, response);
    } catch (error) {
      sendProblem(response, isInstance(error, SkeinError) ? error : failure(name, error));
    }
  }

  async #inputOf(task: TaskDefinition, text: string): Promise<unknown> {
    let input: unknown;
    try {
      const codec = task[codecMark];
      input = codec ? codec.decode(text, this.#access.files.makeFile, asInput) : JSON.parse(text);
    } catch (error) {
      throw new SkeinError(
        "bad_input",
        `The input to ${task.name} cannot be read: ${toTaskError(error).message}`,
      );
    }
    const schema = task.input?.["~standard"];
    if (!schema) return input;
    const validated = await validateJson((value) => schema.validate(value), input);
    if (!validated.issues) return validated.value;
    throw new SkeinError("bad_input", `${task.name}: ${issuesText(validated.issues)}`);
  }

  async #run(
    { task, setup, runMs }: Prepared,
    input: unknown,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const context = contextFor(
      task,
      new CallContext(
        this.#order,
        this.#access,
        { name: task.name, setup },
        request.headers["traceparent"],
      ),
    );
    response.on("close", () => response.writableEnded || context.abort("the caller disconnected"));
    const expire = () => {
      const message = `${task.name} exceeded its timeouts.run of ${timeSpan(runMs)}.`;
      sendProblem(
        response,
        new SkeinError("call_timeout", message, { hint: "Raise timeouts.run in the task." }),
      );
      context.abort(message);
    };
    const timer = runMs > 0 ? setTimeout(expire, Math.min(runMs, 2 ** 31 - 1)) : undefined;
    try {
      const result = (await task.run?.(input, context)) ?? null;
      const text = task[codecMark]?.encode(result) ?? serialise(result);
      sendJson(response, 200, "application/json", text);
    } catch (error) {
      // After an abort, throwing is how the task stops, and no caller is waiting for the error.
      if (!context.isAborted) throw failure(task.name, error);
    } finally {
      clearTimeout(timer);
    }
  }
}

/** The caller gets the error as `run` gives it, and the log gets it too. */
function failure(task: string, thrown: unknown): SkeinError {
  const { name, message, stack = message, hint } = toTaskError(thrown);
  process.stderr.write(`[skein] a call to ${task} failed: ${stack}\n`);
  const cut = (text: string) => truncateText(text, limits.errorBytesMax);
  const detail = cut(`${task} failed: ${name}: ${message}`);
  const details = { thrown: { name: cut(name), message: cut(message), stack: cut(stack) } };
  return new SkeinError("task_failed", detail, { ...details, ...(hint !== undefined && { hint }) });
}

/** An empty body is the input of a function that takes none. */
function readBody(request: IncomingMessage): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= limits.callInputBytesMax) return void chunks.push(chunk);
      if (chunks.splice(0).length === 0) return;
      const message = `A call's input is limited to ${limits.callInputBytesMax / 2 ** 20} MiB.`;
      reject(new SkeinError("bad_input", message, { hint: "Submit it as a job instead." }));
    });
    request.on("end", () => resolve(Buffer.concat(chunks).toString() || "null"));
    request.on("error", () => reject(new SkeinError("bad_input", "The input was truncated.")));
  });
}
