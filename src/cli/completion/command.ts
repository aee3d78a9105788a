import { Argument, type Command } from 'commander';
import { SCRIPTS } from './scripts.ts';

const HELP = `
Add one of these lines to your shell's startup file:

  eval "$(gunwale completion bash)"     # ~/.bashrc
  source <(gunwale completion zsh)      # ~/.zshrc, after compinit
  gunwale completion fish | source      # ~/.config/fish/config.fish`;

export function declareCompletion(program: Command): void {
  program
    .command('completion')
    .description('print a script that completes commands, flags and cluster names')
    .addArgument(new Argument('<shell>', 'the shell that will run it').choices(Object.keys(SCRIPTS)))
    .addHelpText('after', HELP)
    .action((shell: keyof typeof SCRIPTS) => void process.stdout.write(SCRIPTS[shell]));
  program.command('__complete [words...]', { hidden: true }).action(async (words: string[]) => {
    const candidates = await (await import('./candidates.ts')).complete(program, words);
    process.stdout.write(candidates.map((fields) => `${fields.join('\t').trim()}\n`).join(''));
  });
}
