using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Runs the table in lock_calls.py, which is in Python because .NET has no pseudo-terminals.</summary>
[Interop]
public sealed class LockCallTests(OneMember member) : IClassFixture<OneMember>
{
    [Theory]
    [InlineData("quorate")]
    [InlineData("go")]
    public async Task Each_way_of_calling_lock_gives_the_result_in_the_table(string kind)
    {
        Needs.Require(Environment.UserName == "root", "only root can make a PID namespace and change its user");
        string table = Path.Combine(AppContext.BaseDirectory, "CommandLines", "lock_calls.py");
        string etcdctl = kind == "go" ? GoEtcd.Newest.Etcdctl : Programs.Etcdctl;

        Command run = await Command.RunAsync("/usr/bin/python3", ["-B", table, kind, etcdctl, member.Ctl.Endpoints],
            seconds: 600);

        Assert.True(run.ExitCode == 0, run.Output + run.Error);
    }
}
