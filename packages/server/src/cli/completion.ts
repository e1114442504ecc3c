import { Argument, type Command } from "commander";
import { SCRIPTS, type Shell } from "./completion/scripts.ts";

const EXAMPLES = `
Add one line to the shell's startup file:
  ~/.bashrc                    source <(sherd completion bash)
  ~/.zshrc, after compinit     source <(sherd completion zsh)
  ~/.config/fish/config.fish   sherd completion fish | source`;

export function register(program: Command): void {
  program
    .command("completion")
    .description("print a script with which a shell completes commands, options, choices and file names")
    .addArgument(new Argument("<shell>", "the shell; bash must be version 4 or newer").choices(Object.keys(SCRIPTS)))
    .addHelpText("after", EXAMPLES)
    .action((shell: Shell) => void process.stdout.write(SCRIPTS[shell]));
}
