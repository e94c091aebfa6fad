using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>The operating system refuses or stalls a program's requests.</summary>
internal static class SystemFaults
{
    public static async Task WithoutDescriptorsAsync(Trial trial)
    {
        trial.Victim.MayFail = true;
        RunningProgram program = trial.Victim.Program;
        string process = $"--pid={program.Id}";
        string usual = await Command.OutputAsync("prlimit", [process, "--nofile", "--noheadings", "--output=SOFT"]);
        await Command.OutputAsync("prlimit", [process, "--nofile=3:"]);
        await ExerciseAsync(trial);
        if ((await Command.RunAsync("prlimit", [process, $"--nofile={usual.Trim()}:"])).ExitCode != 0)
        {
            await program.ExitAsync();
        }
    }

    /// <summary>Go etcd keeps serving without new threads, so the victim must too.</summary>
    public static async Task WithoutThreadsAsync(Trial trial)
    {
        // Like an idle process, a new one has no threads left over from earlier work.
        if (trial.VictimEndpoint is not null && trial.Choose("new process", true, true, false))
        {
            await trial.RenewVictimAsync();
        }

        // RLIMIT_NPROC does not apply to root.
        await using RunningProgram tracer = await FailingProgram.InjectAsync(trial.Victim.Program, "clone,clone3:error=EAGAIN");
        if (trial.VictimEndpoint is { } endpoint)
        {
            await trial.Jobs.ServeAsync(endpoint);
        }

        await ExerciseAsync(trial);
        ReportFailedCalls(trial, tracer);
    }

    /// <summary>Fails one kind of system call, once in each thread.</summary>
    public static async Task FailCallAsync(Trial trial)
    {
        trial.Victim.MayFail = true;
        string call = trial.Choose("call", "openat:error=ENFILE", "openat:error=EIO", "/^rename:error=EIO", "/^unlink:error=EIO",
            "/^pwrite:error=ENOSPC", "pread64:error=EIO", "fsync,fdatasync:error=EIO", "socket:error=ENOBUFS",
            "accept4:error=ENOMEM", "connect:error=ENETUNREACH", "setsockopt:error=ENOBUFS", "epoll_ctl:error=ENOSPC",
            "sendto,sendmsg:error=ENOBUFS", "recvfrom,recvmsg:error=ENOMEM");
        await using RunningProgram tracer =
            await FailingProgram.InjectAsync(trial.Victim.Program, $"{call}:when={trial.Choose("invocation", 1, 1, 2, 3)}");
        await ExerciseAsync(trial);
        ReportFailedCalls(trial, tracer);
    }

    public static async Task HangDisksAsync(Trial trial)
    {
        Service[] members = trial.Choose("disks", "followers", "followers", "victim", "all") switch
        {
            "followers" => trial.Followers,
            "victim" => [trial.Victim],
            _ => [trial.Leader.Service, .. trial.Followers],
        };
        RunningProgram[] tracers = await Task.WhenAll(members.Select(member =>
            FailingProgram.InjectAsync(member.Program, "fsync,fdatasync:delay_enter=600s")));
        try
        {
            await trial.Verdicts.RequireHonestAsync();
        }
        finally
        {
            await Task.WhenAll(tracers.Select(tracer => tracer.DisposeAsync().AsTask()));
        }
    }

    /// <summary>Gives the victim work, and resets its connections to other hosts, so that it has to dial again.</summary>
    private static Task ExerciseAsync(Trial trial) =>
        Task.WhenAll(trial.Jobs.ExerciseAsync(trial.Victim), LinkFaults.ResetConnectionsAsync(trial.Victim));

    private static void ReportFailedCalls(Trial trial, RunningProgram tracer)
    {
        string[] failed = [.. tracer.Output.Split('\n').Where(line => line.EndsWith("(INJECTED)", StringComparison.Ordinal))];
        trial.Report(string.Join("\n    ", [$"{failed.Length} calls failed", .. failed.Take(5).Select(Shorten)]));

        static string Shorten(string line) => line[..Math.Min(line.Length, 160)];
    }
}
