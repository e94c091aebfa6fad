using System.Diagnostics;
using Quorate.CommandLine;
using Quorate.Etcdctl;

namespace Quorate.Tools.Tests;

/// <summary>The generated completion scripts (spec 07 §11.3).</summary>
public sealed class CompletionTests
{
    [Theory]
    [InlineData("mem", "member")]
    [InlineData("member l", "list")]
    [InlineData("member ", "add drain list pause-spares promote remove replace resume-spares status update")]
    [InlineData("--endpoints http://127.0.0.1:2379 lease g", "grant")]
    [InlineData("get --pre", "--prefix")]
    [InlineData("put key --prev", "--prev-kv")]
    [InlineData("get --wr", "--write-out")]
    [InlineData("get ", "")]
    [InlineData("completion ", "bash fish powershell zsh")]
    [InlineData("cluster secret r", "retire rotate")]
    [InlineData("get -w ", "fields json protobuf simple table")]
    [InlineData("du -w ", "json simple table")]
    [InlineData("get --order =", "ASCEND DESCEND")]
    [InlineData("get --sort-by = V", "VALUE VERSION")]
    [InlineData("cluster secret show --ca=p", "peer")]
    [InlineData("top --by user --sort by", "bytes")]
    [NotOnWindows]
    public async Task The_bash_completion_script_completes_etcdctl_commands_and_flags(string typed, string expected)
    {
        string script = CompletionScript.For(CtlProgram.Table, ["bash"]);
        string words = string.Join(' ', typed.Split(' ').Select(word => $"'{word}'"));
        var start = new ProcessStartInfo("bash",
            ["-c", $"{script}\nCOMP_WORDS=(etcdctl {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}}-1)); "
                + $"_etcdctl; echo \"${{COMPREPLY[@]}}\""])
        {
            RedirectStandardOutput = true,
        };
        using Process bash = Process.Start(start)!;
        string[] proposed = (await bash.StandardOutput.ReadToEndAsync()).Split((char[]?)null,
            StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(expected, string.Join(' ', proposed.Order(StringComparer.Ordinal)));
    }

    [Theory]
    [InlineData("accepts 1 arg(s), received 0")]
    [InlineData("accepts 1 arg(s), received 2", "bash", "zsh")]
    [InlineData("invalid argument \"ksh\" for \"etcdctl completion\"", "ksh")]
    public void The_completion_command_requires_the_name_of_one_supported_shell_as_its_only_argument(
        string text, params string[] arguments) =>
        Assert.Equal(text, Assert.Throws<CommandException>(() => CompletionScript.For(CtlProgram.Table, arguments)).Message);
}
