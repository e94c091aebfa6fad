using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Verdicts;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "member drain", "member pause-spares" and "member resume-spares".</summary>
internal static class SpareCommands
{
    private static readonly Flag<TimeSpan> s_wait = Flag.Duration("wait", "30s",
        "How long to keep trying while there is no successor or no leader");
    private static readonly Flag<TimeSpan> s_timeout = Flag.Duration("timeout", "1h0m0s",
        "How long the whole drain may take, with the copy of the data");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("member drain", "<name> [options]",
            "Moves the seat of a host to a spare, and exits with 0 only when the host can be destroyed. Needs a leader that runs "
            + "Quorate. The host takes no seat again until it restarts. It is safe to repeat, and to run for a "
            + "spare. For a replica, it fails at once and changes nothing",
            "etcdctl member drain etcd03", flags => flags.Add(s_wait, s_timeout), DrainAsync),
        new("member pause-spares", "<duration>", "Keeps the spares from taking any seat for a time, except that of a drain",
            "etcdctl member pause-spares 2h", _ => { }, PauseAsync),
        new("member resume-spares", "", "Ends a pause of the spares", "etcdctl member resume-spares", _ => { }, ResumeAsync),
    ];

    private static async Task<int> DrainAsync(CtlContext context)
    {
        if (context.Arguments is not [{ Length: > 0 } name])
        {
            throw CommandException.BadArguments("member drain needs the --name of one host");
        }

        TimeSpan wait = context.Flags.Get(s_wait);
        await using EtcdClient client = await context.ConnectAsync(wait: wait, rotates: true).ConfigureAwait(false);
        await using var drain = new DrainRunner(client, name);
        await drain.RunAsync(wait, context.Flags.Get(s_timeout)).ConfigureAwait(false);
        context.Printer.Line($"{name} has no seat, and can be destroyed");
        return ExitCodes.Success;
    }

    private static Task<int> PauseAsync(CtlContext context) =>
        context.Arguments is [string text] && Durations.TryParse(text, out TimeSpan time) && time.TotalSeconds >= 1
            && time.TotalDays <= 366
            ? StoreAsync(context, DateTimeOffset.UtcNow + time)
            : throw CommandException.BadArguments("member pause-spares needs a duration of up to a year, such as 30m or 2h");

    private static Task<int> ResumeAsync(CtlContext context) => context.Arguments.Count == 0 ? StoreAsync(context, end: null)
        : throw CommandException.BadArguments("member resume-spares takes no arguments");

    /// <summary>
    /// Pauses the automatic replacement of voters by spares until a time, or resumes it if that is null. A pause is stored as a
    /// role whose name contains its end. The new role is added before those of earlier pauses are deleted, so that the spares
    /// cannot act in between.
    /// </summary>
    private static async Task<int> StoreAsync(CtlContext context, DateTimeOffset? end)
    {
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        IReadOnlyList<string> roles = await client.ListRolesAsync().ConfigureAwait(false);
        string? wanted = end is null ? null : ReplacementPause.RoleFor(end.Value);
        if (wanted is not null && !roles.Contains(wanted))
        {
            await client.AddRoleAsync(wanted).ConfigureAwait(false);
        }

        foreach (string role in roles.Where(each => each != wanted && ReplacementPause.EndOf(each) is not null))
        {
            await client.DeleteRoleAsync(role).ConfigureAwait(false);
        }

        context.Printer.Line(end is null ? "The spares are not paused" : $"The spares are paused until {end:u}");
        return ExitCodes.Success;
    }
}
