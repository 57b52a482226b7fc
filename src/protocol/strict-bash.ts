// The prelude that makes a line of bash strict. It is constant, and nothing parses the line.
//
// `pipefail` is not used, because `if seq 1000000 | grep -q 5` would take the wrong branch when seq dies of SIGPIPE.
// Instead, a DEBUG trap looks at PIPESTATUS before each command. A failure ends the entire line, never only a subshell,
// so the line either does what bash would do or fails. Options and traps do not reach the programs that it starts.
//
// Like `set -e`, this misses `a && b; c`, `a & wait` and inner shells, and also a pipeline that ends an `eval`.
// A line that sets its own DEBUG, RETURN or ERR trap keeps it, and loses some of the checks in subshells and pipelines.

/** `inherit_errexit` came with 4.4. macOS ships 3.2. */
const versionCheck = `
  if ((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] < 404)); then
    echo "skein: This worker has bash $BASH_VERSION, but 4.4 or later is required. Install it (on macOS: brew install bash), and put it first on the worker's PATH." >&2;
    exit 2;
  fi;`;

/**
 * Takes an exit code and a message. The enclosing shells may ignore a subshell's exit code, as in `echo "$(false)"`, so
 * they get a signal. SIGURG is one that lines do not trap, and that harms no program which has replaced a shell.
 */
const fail = `
  _skein_fail() {
    trap - DEBUG ERR RETURN;
    _skein_failed=$1;
    echo "skein: $2" >&2;
    kill -s URG $_skein_outer 2>/dev/null || :;
    exit "$1";
  };
  _skein_stop() {
    trap - DEBUG ERR RETURN;
    for _skein_failed in "$@" 1; do ((_skein_failed == 0)) || exit "$_skein_failed"; done;
  };`;

/** In `{ cat big; touch done; } | head -1`, bash continues after the SIGPIPE, so `set -e` pauses for one command. */
const onError = `
  _skein_error() {
    if [[ $- != *e* || $_skein_failed ]]; then :;
    elif (($1 == 141 && BASH_SUBSHELL)) && [[ ! -o pipefail ]]; then set +e; _skein_paused=y;
    else _skein_fail "$1" "\\\`$_skein_last\\\` failed with exit code $1. To tolerate that, write: COMMAND || true";
    fi;
  };`;

/**
 * An unset variable ends only the subshell that reads it, which would turn `if a | grep -q "$UNSET"` into a mere "no".
 * Bash does not say why a subshell has failed, so this looks for such a variable in the text of its last command.
 */
const findUnset = `
  _skein_unset() {
    local _skein_rest=\${_skein_last%%[\\$<>][(<]*} _skein_seen= _skein_name _skein_quotes;
    while [[ $_skein_rest == *\\$* ]]; do
      _skein_seen+=" \${_skein_rest%%\\$*}";
      _skein_rest=\${_skein_rest#*\\$};
      _skein_quotes=\${_skein_seen//[^\\']};
      _skein_name=\${_skein_rest#\\{};
      _skein_name=\${_skein_name%%[^[:alnum:]_]*};
      [[ $_skein_name == [[:alpha:]]* && $_skein_seen != *\\\\ && ! -v $_skein_name ]] || continue;
      [[ $_skein_rest != \\{* || $_skein_rest == \\{$_skein_name[\\}/%#]* ]] || continue;
      ((\${#_skein_quotes} % 2)) || { _skein_why="\\$$_skein_name is not set."; return 1; };
    done;
  };`;

/** Takes the event, PIPESTATUS, and $_, which bash restores from the last argument. With `pipefail`, the line has taken over. */
const check = `
  _skein_check() {
    [[ ! $_skein_failed ]] || return 0;
    if [[ $_skein_paused ]]; then set -e; _skein_paused=; fi;
    if [[ $_skein_shell != "$BASHPID" ]]; then
      _skein_outer+=" $_skein_shell"; _skein_shell=$BASHPID;
      trap "$_skein_on_signal" URG; trap "$_skein_on_exit" EXIT;
    fi;
    if [[ $2 == *[1-9]* && $- == *e* ]]; then
      _skein_code=1;
      if [[ $- == *u* && $2 != *[^0-9]0 && ($1 == exit || $2 == *[^0-9]*) ]]; then _skein_unset || return; fi;
      _skein_why="A member of a pipeline failed, at or after \\\`$_skein_last\\\`. Exit codes: $2. To tolerate that, write: { COMMAND || true; } | ...";
      [[ -o pipefail ]] || _skein_members "$2" || return;
    fi;
    if [[ $1 == return ]]; then _skein_last=;
    elif [[ $BASH_COMMAND != "$_skein_next" ]]; then _skein_last=$BASH_COMMAND _skein_next=$BASH_COMMAND;
    fi;
    [[ $BASH_COMMAND != trap\\ *\\ RETURN ]] || set +T;
  };
  _skein_members() {
    local IFS=' ';
    set -- \${1//[^0-9]/ };
    while (($# > 1)); do _skein_code=$1; (($1 == 0 || $1 == 141)) || return 1; shift; done;
  };`;

/** The redirections keep the checks out of the trace of `set -x`. */
function checkOn(event: string): string {
  return `'{ _skein_check ${event} "\${PIPESTATUS[*]}" "$_"; } 2>/dev/null || _skein_fail "$_skein_code" "$_skein_why"'`;
}

const setup = `
  _skein_failed= _skein_paused= _skein_last= _skein_next= _skein_outer= _skein_shell=$$;
  _skein_on_signal='_skein_stop "\${PIPESTATUS[@]}"' _skein_on_exit=${checkOn("exit")};
  export -n SHELLOPTS BASHOPTS;
  set -euET;
  shopt -s inherit_errexit;
  trap "$_skein_on_signal" URG;
  trap '_skein_error "$?" "$_"' ERR;
  trap ${checkOn("return")} RETURN;
  trap ${checkOn("command")} DEBUG`;

/** One line of bash. */
export const strictPrelude = [versionCheck, fail, onError, findUnset, check, setup]
  .join("")
  .replace(/\n */g, " ")
  .trim();
