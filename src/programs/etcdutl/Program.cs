using Quorate.CommandLine;
using Quorate.Etcdutl;

return ProgramHost.Run(Run, mayBeService: true);

int Run()
{
    using var output = new StreamWriter(StandardOutput.Open(), EscapingWriter.Utf8);
    Console.SetOut(new EscapingWriter(output));
    return UtlProgram.Run(ProgramArguments.Exact(args));
}
