using System.Collections;
using Quorate.CommandLine;
using Quorate.Etcdctl;
using Quorate.Etcdctl.ChildProcesses;

if (args is [CommandGuard.Argument, string grace])
{
    return CommandGuard.Run(grace);
}

return ProgramHost.Run(() => RunAsync().GetAwaiter().GetResult(), mayBeService: false);

Task<int> RunAsync() => CtlProgram.RunAsync(ProgramArguments.Exact(args), Environment.GetEnvironmentVariables()
    .Cast<DictionaryEntry>().ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? ""));
