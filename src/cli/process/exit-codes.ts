// The exit codes of `skein`. The table in protocol/errors.ts assigns one to each error.

export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  unauthorized: 4,
  conflict: 5,
  timeout: 6,
  unreachable: 7,
  partly: 8,
  limit: 9,
  internal: 70,
  notExecutable: 126,
  noProgram: 127,
  interrupted: 130,
  pipe: 141,
  terminated: 143,
} as const;

export const exitCodeTexts: readonly (readonly [code: number, text: string])[] = [
  [exitCodes.ok, "done"],
  [
    exitCodes.failed,
    "a task, job, deploy or call failed; `skein run` returns the command's own exit code instead",
  ],
  [exitCodes.usage, "invalid command line or input"],
  [exitCodes.notFound, "there is no such job, task, worker, queue or service"],
  [exitCodes.unauthorized, "no valid token, or its role does not allow this"],
  [exitCodes.conflict, "the current state does not allow the change"],
  [exitCodes.timeout, "the wait timed out; the work continues"],
  [exitCodes.unreachable, "no master is reachable, or a different cluster responded"],
  [exitCodes.partly, "some changes succeeded and others failed"],
  [exitCodes.limit, "a limit was reached: retry later"],
  [exitCodes.internal, "an internal error: please report it"],
  [exitCodes.notExecutable, "`skein run`: the program cannot be executed"],
  [exitCodes.noProgram, "`skein run`: there is no such program"],
  [exitCodes.interrupted, "interrupted (Ctrl-C)"],
  [exitCodes.pipe, "the output pipe was closed"],
];
