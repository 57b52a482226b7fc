// Wraps a line of bash in a prelude that makes it strict. The prelude is constant.
//
// `pipefail` is not used, because `if seq 1000000 | grep -q 5` would take the wrong branch when seq dies of SIGPIPE.
// Instead, a DEBUG trap looks at PIPESTATUS before each command. A failure ends the entire line, never only a subshell,
// so the line either does what bash would do or fails. Options and traps do not reach the programs that it starts.
//
// Like `set -e`, this misses `a && b; c`, `a & wait` and inner shells, and also a pipeline that ends an `eval`.
// A command whose argument is a failed `$(…)` still runs, because bash delivers no signal to a trap before it. A line
// that sets its own DEBUG or RETURN trap keeps it, and loses checks of its pipelines.

import { lineEnd } from "./wrapped-command.ts";

interface Wrapping {
  /** The placeholders, whose values the script finds in $_1, $_2 and so on. */
  readonly known?: readonly string[];
  /** Commands that run before the script. They are ASCII, without line breaks. */
  readonly checks?: readonly string[];
}

/**
 * Cache keys depend on every byte of the result.
 *
 * The prelude is stored in a comment at the end. At the start, it would shift the line numbers of errors, or be quoted in
 * a syntax error. The added `exit` triggers the check of the last pipeline, before the line's own EXIT trap runs.
 */
export function wrapLine(
  script: string,
  { known = [], checks = [] }: Wrapping = {},
): [string, ...string[]] {
  // Unlike $1, a variable survives functions, `set` and `shift`. A worker would replace the {10} in ${10}.
  const values = known.map((_, i) => `_${i + 1}=${i < 9 ? `$${i + 1}` : `\${${i + 1}-}`}`);
  const prelude = [...checks, strictPrelude].join("; ");
  const before = `eval "\${BASH_EXECUTION_STRING: -${prelude.length}}"; `;
  const saved = values.length > 0 ? `${values.join(" ")}; ` : "";
  const whole = `${saved}set --; ${before}${script}${lineEnd}${prelude}`;
  return ["bash", "-c", whole, "bash", ...known.map((mark) => `{${mark}}`)];
}

/** `inherit_errexit` came with 4.4. macOS ships 3.2. */
const versionCheck = `
  if ((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] < 404)); then
    echo "skein: This worker has bash $BASH_VERSION, but 4.4 or later is required. Install it (on macOS: brew install bash), and put it first on the worker's PATH." >&2;
    exit 2;
  fi;`;

/**
 * The enclosing shells may ignore a subshell's exit code, as in `echo "$(false)"`, so they are sent a signal. SIGURG is
 * used because scripts do not trap it, and it is harmless to a program that has replaced a shell. It interrupts `wait`
 * with a distinct exit code. The line's EXIT trap runs to completion, and cannot turn the failure into a success.
 *
 * An exit code of 126 or more means that the program could not start or was killed. Advice to tolerate such a failure
 * would hide lost work.
 */
const failing = `
  _skein_fail() {
    [[ $_skein_why ]] || return 0;
    set +x;
    if ((_skein_code < 126)); then
      _skein_why+=\${_skein_tolerant:+" To tolerate that, write: $_skein_tolerant"};
    elif [[ $_skein_code == 127 && $_skein_last == '"$_'[1-9]* ]]; then
      _skein_why+=" A placeholder there names a program. To run each input as a script, write: -- bash -eo pipefail -c {""}";
    fi;
    echo "skein: $_skein_why" 2>/dev/null >&97 || echo "skein: $_skein_why" >&2 || :;
    kill -s URG $_skein_outer 2>/dev/null || :;
    _skein_exit "$_skein_code";
  };
  _skein_exit() {
    trap - DEBUG ERR RETURN;
    set +eu;
    for _skein_code in "$@" 1; do
      ((_skein_code == 0 || _skein_code == 128 + $(kill -l URG))) || break;
    done;
    exit() { builtin exit "$_skein_code"; };
    exit;
  };`;

/**
 * Takes $?, PIPESTATUS and $_. In `{ cat big; touch done; } | head -1`, bash continues after the SIGPIPE, so the trap
 * then suspends `set -e` until the next command.
 */
const onError = `
  _skein_error() {
    local -; set +x;
    [[ $- == *e* ]] || return 0;
    if (($1 == 141 && BASH_SUBSHELL)) && [[ ! -o pipefail ]]; then _skein_ready=paused; return 1; fi;
    _skein_code=$1 _skein_why="\\\`$_skein_last\\\` failed with exit code $1." _skein_tolerant="COMMAND || true";
    (($# == 3)) || _skein_why="The pipeline with $_skein_why";
    _skein_fail;
  };`;

/**
 * An unset variable ends only the subshell that reads it, so `if a | grep -q "$UNSET"` would silently evaluate to false.
 * Bash does not say why a subshell has failed, so this looks for such a variable in the text of its last command.
 */
const findUnset = `
  _skein_unset() {
    [[ $- == *u* && $_skein_last != "$_skein_returned" ]] || return 0;
    local _skein_rest=\${_skein_last%%[\\$<>][(<]*} _skein_seen= _skein_name _skein_quotes;
    while [[ $_skein_rest == *\\$* ]]; do
      _skein_seen+=" \${_skein_rest%%\\$*}";
      _skein_rest=\${_skein_rest#*\\$};
      _skein_quotes=\${_skein_seen//[^\\']};
      _skein_name=\${_skein_rest#[{]};
      _skein_name=\${_skein_name%%[^[:alnum:]_]*};
      [[ $_skein_name == [[:alpha:]]* && $_skein_seen != *\\\\ && ! -v $_skein_name ]] || continue;
      [[ $_skein_rest != \\{* || $_skein_rest == \\{$_skein_name[\\}/%#]* ]] || continue;
      ((\${#_skein_quotes} % 2)) || { _skein_code=1 _skein_why="\\$$_skein_name is not set."; return 1; };
    done;
  };`;

/**
 * In an EXIT trap, a plain `exit` uses the status from before the trap, but a DEBUG or RETURN trap overwrites that. So
 * that `trap 'rm x; exit' EXIT` does not hide a failure, the line's own EXIT trap begins by removing those two.
 */
const ownExitTrap = `
  _skein_adopt() {
    eval "set -- $(trap -p EXIT)";
    [[ $# != 4 || $3 == *_skein_* ]] || trap '_skein_leave "$?" "$_" && :; '"$3" EXIT;
  };
  _skein_leave() { trap - DEBUG RETURN; return "$1"; };`;

/**
 * Takes the event, PIPESTATUS, and $_, which bash restores from the last argument. Bash copies a function's body for each
 * call, so the function for the common case is kept short. A line that sets `pipefail` handles its pipelines itself.
 * Without -T, the line's own RETURN trap applies to one function, as in plain bash.
 */
const check = `
  _skein_check() {
    [[ $1$# == command3 && $_skein_ready == "$BASHPID" && $BASH_COMMAND != trap* ]] || _skein_inspect "$@" || return;
    _skein_last=$BASH_COMMAND;
  };
  _skein_inspect() {
    [[ \${FUNCNAME[2]-} != _skein_* ]] || return 0;
    if [[ $_skein_shell != "$BASHPID" ]]; then
      _skein_outer+=" $_skein_shell"; _skein_shell=$BASHPID;
      trap "$_skein_on_signal" URG; trap "$_skein_on_error" ERR; trap "$_skein_on_exit" EXIT;
    fi;
    if [[ $_skein_ready == paused ]]; then [[ $- != *e* ]] || return 0; set -e; fi;
    [[ $_skein_ready != trapped ]] || _skein_adopt;
    if [[ $BASH_COMMAND == trap\\ * ]]; then _skein_ready=trapped; else _skein_ready=$BASHPID; fi;
    [[ $BASH_COMMAND != trap\\ *\\ RETURN ]] || set +T;
    [[ $1 != return ]] || _skein_returned=$BASH_COMMAND;
    [[ $- == *e* ]] || return 0;
    local _skein_codes=("\${@:2:$# - 2}") IFS=' ';
    if [[ \${_skein_codes[-1]} != 0 && ($1 == exit || $# != 3) ]]; then _skein_unset || return; fi;
    [[ ! -o pipefail ]] || return 0;
    for _skein_code in "\${@:2:$# - 3}"; do
      ((_skein_code != 0 && _skein_code != 141)) || continue;
      _skein_why="A member of the pipeline with \\\`$_skein_last\\\` failed. Exit codes: \${_skein_codes[*]}.";
      _skein_tolerant="{ COMMAND || true; } | ...";
      return 1;
    done;
  };`;

/**
 * The redirection hides the check from `set -x`. The DEBUG trap also runs inside the other traps, which save stderr for
 * it as descriptor 97.
 */
function checkOn(event: "command" | "return" | "exit"): string {
  const saved = event === "command" ? "" : "97>&2 ";
  return `'{ _skein_check ${event} "\${PIPESTATUS[@]}" "$_"; } ${saved}2>/dev/null || _skein_fail'`;
}

const setup = `
  _skein_why= _skein_tolerant= _skein_last= _skein_returned= _skein_outer= _skein_shell=$$ _skein_ready=$$;
  _skein_on_signal='_skein_exit "\${PIPESTATUS[@]}"';
  _skein_on_error='_skein_error "$?" "\${PIPESTATUS[@]}" "$_" || set +e';
  _skein_on_exit=${checkOn("exit")};
  export -n SHELLOPTS BASHOPTS;
  set -euET;
  shopt -s inherit_errexit;
  trap "$_skein_on_signal" URG;
  trap "$_skein_on_error" ERR;
  trap ${checkOn("return")} RETURN;
  trap ${checkOn("command")} DEBUG`;

/** One line of bash. It must not contain `{}`, which a worker replaces with the input. */
const strictPrelude = [versionCheck, failing, onError, findUnset, ownExitTrap, check, setup]
  .join("")
  .replace(/\n */g, " ")
  .trim();
