// What `skein map` offers in place of GNU parallel's options.

/** Each row has the spellings of options, and the hint for them. */
const hints: readonly (readonly [flags: string, hint: string])[] = [
  [
    ":::",
    "Use --grid NAME=a,b,c with {NAME}, repeated for all combinations, or --input 'PATTERN' for files.",
  ],
  [
    ":::: -a --arg-file",
    "Use --text --input FILE. Several of them are concatenated, so use --grid for combinations.",
  ],
  [
    "--link --xapply :::+ ::::+",
    "Make the lists the columns {1} and {2} of a table: paste A B | skein map --rows - --no-header --separator tab",
  ],
  [
    "-C --colsep --col-sep --csv",
    "Use --rows FILE --separator MARK, with --header or --no-header.",
  ],
  ["--header --skip-first-line", "Use --rows FILE --header."],
  ["--delimiter", "Inputs are lines. With -0, they end with NUL."],
  ["-k --keep-order --group", "Omit it. Output is always grouped by task, in input order."],
  ["-u --ungroup --line-buffer --linebuffer --lb", "Use --detach, and then skein logs JOB -f."],
  ["-q --quote", "Omit it. The command runs without a shell, unless you use --bash."],
  ["-P --max-procs", "Use -j N, or omit it to run one task per CPU."],
  [
    "-N0 -n0",
    "To repeat a command without an argument, discard the input: --input 1..10 --bash ': {}; COMMAND'",
  ],
  [
    "--process-slot-var",
    "There are no slot numbers. Use {#} for a unique number, or --needs gpu=1 for a GPU.",
  ],
  [
    "--record-env --session",
    "Exported functions are not sent, so put them in a script. Pass a variable with --env NAME=VALUE.",
  ],
  ["--load --use-cores-instead-of-threads", "Use --needs cpu=N for each task, or -j N."],
  ["--memfree --memsuspend", "Use --needs memory=4GiB."],
  ["--nice", "Use --priority N to order the jobs of a queue, or put nice before the command."],
  ["--retries", "Use --attempts N."],
  ["--halt --halt-on-error", "Use --on-failure stop, which cancels the job when a task fails."],
  ["--resume-failed --retry-failed", "Use --resume, which also reruns the inputs that failed."],
  ["--dryrun", "Use --dry-run."],
  ["-t -v --verbose", "Use --dry-run to see the commands, or --tag to see each line's input."],
  ["--tagstring --tag-string --ctag --ctagstring", "Use --tag."],
  ["--bar --eta --progress", "Omit it. Progress is shown if stderr is a terminal."],
  ["--results --result --res --files", "Use --out 'DIR/{#}', and write to {out} in the command."],
  ["--return --trc", "Use --out DIR, and write to {out} in the command."],
  ["--transfer", "Use --send."],
  ["--transferfile --transfer-file --tf", "Use --in with a placeholder, as in --in {}.bai."],
  ["--basefile --bf", "Use --in PATH."],
  [
    "--cleanup --tmpdir --tempdir",
    "Omit it. Each task gets temporary directories that are removed.",
  ],
  [
    "--workdir --work-dir --wd",
    "Use --here or --cwd DIR on a shared disk, and otherwise --dir DIR.",
  ],
  [
    "-S --sshlogin --sshloginfile --slf --ssh --filter-hosts",
    "Add machines with skein invite, and select workers with --require LABEL=VALUE.",
  ],
  ["--onall --nonall", "Run the command for each worker: skein run --require LABEL=VALUE."],
  ["--bg --semaphore --sem", "Use --detach, and --concurrency KEY=N for a limit across jobs."],
  ["--fg --wait", "skein map waits by default. For a detached job, use skein output JOB -f."],
  [
    "-n -N -L -l -m -X --xargs --max-args --max-replace-args --max-lines",
    "Each task gets one input. Batches of arguments are not supported. To pass several values, put them in a row of --rows FILE.",
  ],
  [
    "--pipe --spreadstdin --pipepart --pipe-part --block --block-size --recstart --recend --round-robin --cat --fifo --tee",
    "Splitting stdin among tasks is not supported. Run `split -l 1000 FILE part-`, and use --input 'part-*' --send --bash 'COMMAND < {}'.",
  ],
  ["-I -i --replace --plus --rpl", "The placeholders are fixed: {}, {.}, {/}, {//}, {/.} and {#}."],
  ["--shuf", "Shuffle the inputs first: shuf FILE | skein map --input -"],
  ["-r --no-run-if-empty", "Omit it. Blank lines are skipped."],
  ["--will-cite --no-notice --gnu", "Omit it."],
];

/** Returns undefined if GNU parallel has no such option. A short one may have its value attached, as in -n1. */
export function parallelHint(word: string): string | undefined {
  const flag = /^-(?![nN]0$)\w/.test(word) ? word.slice(0, 2) : word;
  return hints.find(([flags]) => flags.split(" ").includes(flag))?.[1];
}

/** The equivalent of a value of -j that is not a number of tasks, such as +0 or 200%. */
export function jobsHint(text: string): string | undefined {
  if (/^(?:[+-]0|100%|all|auto)$/.test(text)) return "Omit -j. The default is one task per CPU.";
  if (/^(?:0|unlimited)$/.test(text))
    return "Omit -j to run one task per CPU, and add --needs cpu=0.1 to run ten per CPU.";
  const percent = Number(/^([\d.]+)%$/.exec(text)?.[1]);
  if (percent > 0) return `Use --needs cpu=${cpuShare(100, percent)} instead of -j.`;
  if (!/^[+-][1-9]\d*$/.test(text)) return undefined;
  const more = text.startsWith("+") ? ", with --needs cpu=0.5 to run more tasks than CPUs" : "";
  return `Specify the number of tasks. For this machine, that is -j $(($(nproc)${text}))${more}.`;
}

/** Returns the largest CPU need per task at which this many tasks fit. Amounts are counted in thousandths. */
export function cpuShare(cpus: number, tasks: number): number {
  return Math.max(1, Math.floor((cpus * 1_000) / tasks)) / 1_000;
}
