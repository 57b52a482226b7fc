// Selects the submitter's variables that --here passes to a command, and distinguishes those that affect the work from
// those that describe the login session.

import { canonicalPath } from "../../locations/project-data.ts";
import { variableKey } from "../../lib/platform/variables.ts";
import type { Environment } from "../../sdk/locate.ts";
import { usageError } from "../text/errors.ts";

/** The worker sets its own, or they would give a task the submitter's credentials or Slurm allocation. */
const withheld = /^(?:SKEIN_.*|SLURM_.*|TMPDIR|TRACEPARENT|_)$/s;
const ofGang =
  /^(?:(?:LOCAL_|GROUP_|ROLE_)?(?:RANK|WORLD_SIZE)|ROLE_NAME|MASTER_(?:ADDR|PORT)|TORCHELASTIC_\w+)$/;

const sessionNames = [
  // Shells and their prompts
  "SHLVL|OLDPWD|PWD|SHELL|PS\\d|PROMPT\\w*|HIST(?:FILE|SIZE|FILESIZE|CONTROL|IGNORE|TIMEFORMAT)|COLUMNS|LINES",
  "LS_COLORS|LSCOLORS|LESS\\w*|PAGER|EDITOR|VISUAL|BROWSER|MANPATH|INFOPATH|FPATH|ZDOTDIR|USER_ZDOTDIR",
  "(?:STARSHIP|ATUIN|POSH|P9K|_P9K|MCFLY|DIRENV|__MISE|_MISE|__fish|SHELL_SESSION)_\\w+|FNM_MULTISHELL_PATH",
  // Terminals, multiplexers and editors
  "TERM|TERMCAP|TERMINFO(?:_DIRS)?|COLORTERM|COLORFGBG|TTY|GPG_TTY|WINDOW(?:ID|PATH)?|STY|TMUX\\w*|ZELLIJ\\w*",
  "(?:TERM|TERMINAL|TERMINATOR|LC_TERMINAL|ITERM|KITTY|WEZTERM|ALACRITTY|GHOSTTY|KONSOLE|TILIX|VTE|XTERM|WT|BYOBU)_\\w+",
  "LC_TERMINAL|(?:VSCODE|NVIM|VIM)(?:_\\w+)?|VIMRUNTIME|INSIDE_EMACS|GIT_ASKPASS",
  // Logins and desktops
  "(?:SSH|SUDO|DBUS|XDG_SESSION|XDG_SEAT|GNOME|KDE|DESKTOP|GIO_LAUNCHED|XPC|MEMORY_PRESSURE)_\\w+|__CF\\w+",
  "XDG_(?:RUNTIME_DIR|SEAT|VTNR|CURRENT_DESKTOP|ACTIVATION_TOKEN|MENU_PREFIX|DATA_DIRS|CONFIG_DIRS)",
  "(?:WAYLAND_)?DISPLAY|XAUTHORITY|SESSION_MANAGER|SESSIONNAME|SECURITYSESSIONID|LaunchInstanceID|KRB5CCNAME",
  "GPG_AGENT_INFO|MOTD_SHOWN|MAIL|INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID|MANAGERPID|WSL_INTEROP|HOSTNAME",
];
const ofSession = new RegExp(`^(?:${sessionNames.join("|")})$`);

/** Such a variable differs between two terminals of one user, without any intent to change the work. */
export function isOfSession(name: string): boolean {
  return ofSession.test(variableKey(name));
}

/** They are sorted, because shells export them in any order. @throws if a value cannot be passed on unchanged */
export function shellVariables(env: Environment, cwd: string): Record<string, string> {
  const { PWD, HOME } = env;
  // A program that starts the CLI in another directory leaves PWD as it was.
  const all = { ...env, PWD: PWD && canonicalPath(PWD) === canonicalPath(cwd) ? PWD : cwd };
  const entries = Object.entries<string | undefined>(all).flatMap(([name, value]) => {
    if (value === undefined || withheld.test(variableKey(name)) || isOfAttempt(name, env))
      return [];
    // Node has already replaced the invalid UTF-8, and could not pass the original bytes to a process.
    if (value.includes("\uFFFD")) {
      throw usageError(
        `--here cannot pass the variable ${name}, because its value is not UTF-8.`,
        `Convert it, or omit it with: env -u ${name} skein …`,
      );
    }
    // Bash expands a "~" in PATH when it looks for a program, but a worker starts no shell.
    const expands = name === "PATH" && HOME !== undefined;
    return [[name, expands ? value.replace(/(?<=^|:)~(?=$|[/:])/g, () => HOME) : value] as const];
  });
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** Inside a task, these describe its own reservation. A child has another, and must be the same in every attempt. */
function isOfAttempt(name: string, env: Environment): boolean {
  if (name === "OMP_NUM_THREADS") return env[name] === env["SKEIN_CPUS"];
  if (/^(?:CUDA|HIP)_VISIBLE_DEVICES$/.test(name)) return "SKEIN_DEVICES_GPU" in env;
  return "SKEIN_GANG_HOSTS" in env && ofGang.test(name);
}
