using System.Diagnostics;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "alarm", "defrag", "move-leader" and "downgrade" (spec 07 §8.3, §8.4, §8.6, §8.7).</summary>
internal static class MaintenanceCommands
{
    public static readonly Flag<string> DataDir = Flag.Text("data-dir", "",
        "Data directory of a stopped member to defragment offline (by running etcdutl), instead of contacting the endpoints");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("alarm list", "", "Lists all active alarms", "etcdctl alarm list", _ => { },
            context => AlarmAsync(context, "list", new AlarmRequest())),
        new("alarm disarm", "", "Clears all active alarms", "etcdctl alarm disarm", _ => { }, DisarmAsync),
        new("defrag", "[--cluster]", "Defragments the database of the member at each endpoint",
            "etcdctl defrag --cluster", DefragFlags, DefragAsync),
        new("move-leader", "<memberID|name>",
            "Transfers the leadership to another member; the current leader must be among the endpoints",
            "etcdctl move-leader c89feb932daef420", _ => { }, MoveLeaderAsync),
        new("downgrade validate", "<TARGET_VERSION>",
            "Checks whether the cluster can be downgraded to a version. Needs a member at version 3.5 or later",
            "etcdctl downgrade validate 3.6", _ => { },
            context => DowngradeAsync(context, DowngradeRequest.Types.DowngradeAction.Validate)),
        new("downgrade enable", "<TARGET_VERSION>",
            "Starts a downgrade of the cluster to the previous minor version of etcd, so that members can then be restarted with "
            + "that version. Needs a member at version 3.5 or later",
            "etcdctl downgrade enable 3.6", _ => { },
            context => DowngradeAsync(context, DowngradeRequest.Types.DowngradeAction.Enable)),
        new("downgrade cancel", "",
            "Cancels the downgrade that is in progress. Needs a member at version 3.5 or later",
            "etcdctl downgrade cancel", _ => { },
            context => DowngradeAsync(context, DowngradeRequest.Types.DowngradeAction.Cancel)),
    ];

    private static async Task<int> AlarmAsync(CtlContext context, string word, AlarmRequest request)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments($"alarm {word} command accepts no arguments");
        }

        AlarmResponse response = await context.CallAsync((calls, options) =>
            new Maintenance.MaintenanceClient(calls).AlarmAsync(request, options)).ConfigureAwait(false);
        Print(context.Printer, response);
        return ExitCodes.Success;
    }

    private static async Task<int> DisarmAsync(CtlContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("alarm disarm command accepts no arguments");
        }

        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        AlarmResponse all = await client.CallAsync((calls, options) =>
            new Maintenance.MaintenanceClient(calls).AlarmAsync(new AlarmRequest(), options), isRead: true)
            .ConfigureAwait(false);

        // As in the original etcdctl, the output has no header, only the alarms that were disarmed.
        var cleared = new AlarmResponse();
        foreach (AlarmMember alarm in all.Alarms)
        {
            var request = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm
            };
            AlarmResponse response = await client.CallAsync((calls, options) =>
                new Maintenance.MaintenanceClient(calls).AlarmAsync(request, options), isRead: false)
                .ConfigureAwait(false);
            cleared.Alarms.AddRange(response.Alarms);
        }

        Print(context.Printer, cleared);
        return ExitCodes.Success;
    }

    private static void Print(Printer printer, AlarmResponse response) => printer.Print(response, () =>
    {
        foreach (AlarmMember alarm in response.Alarms)
        {
            printer.Line($"memberID:{alarm.MemberID} alarm:{alarm.Alarm.ToString().ToUpperInvariant()}");
        }
    },
    json => json.Object(() =>
    {
        json.Header("header", response.Header);
        if (response.Alarms.Count > 0)
        {
            json.Name("alarms").Array(response.Alarms, alarm => json.Object(() =>
            {
                json.Number("memberID", alarm.MemberID);
                json.Number("alarm", (long)alarm.Alarm);
            }));
        }
    }),
    () =>
    {
        printer.HeaderFields(response.Header);
        foreach (AlarmMember alarm in response.Alarms)
        {
            printer.IdField("MemberID", alarm.MemberID);
            printer.Field("AlarmType", alarm.Alarm.ToString().ToUpperInvariant());
            printer.Line("");
        }
    });

    private static void DefragFlags(FlagSet flags) => EndpointCommands.Cluster(flags.Add(DataDir));

    private static async Task<int> DefragAsync(CtlContext context)
    {
        // etcd's tool ignores arguments, and so defragments another member than the one that the user has named.
        if (context.Arguments.Any(argument => argument.Length > 0))
        {
            throw CommandException.BadArguments("defrag takes no arguments; name the members in --endpoints");
        }

        if (EtcdutlForwarder.Includes(context.Command, context.Flags))
        {
            return await EtcdutlForwarder.RunAsync(context).ConfigureAwait(false);
        }

        bool failed = false;
        foreach (string endpoint in await EndpointCommands.EndpointsAsync(context).ConfigureAwait(false))
        {
            var watch = Stopwatch.StartNew();
            try
            {
                await using EtcdClient client = await context.ConnectToOneAsync(endpoint).ConfigureAwait(false);
                await client.CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls)
                    .DefragmentAsync(new DefragmentRequest(), options), isRead: false)
                    .ConfigureAwait(false);
                context.Printer.Line($"Finished defragmenting etcd member[{endpoint}]. took {GoText.Duration(watch.Elapsed)}");
            }
            catch (EtcdException error)
            {
                failed = true;
                await Console.Error.WriteLineAsync(
                    $"Failed to defragment etcd member[{endpoint}]. took {GoText.Duration(watch.Elapsed)}. "
                    + $"({await context.ExplainAsync(error, endpoint).ConfigureAwait(false)})")
                        .ConfigureAwait(false);
            }
        }

        return failed ? ExitCodes.Error : ExitCodes.Success;
    }

    private static async Task WarnOfPriorityAsync(LeaderSearch.Leader former, ulong target)
    {
        try
        {
            ContactListResponse own = await former.CallAsync((calls, options) => new Contacts.ContactsClient(calls)
                .ContactListAsync(new ContactListRequest(), options), CancellationToken.None).ConfigureAwait(false);
            Dictionary<ulong, long> priorities = own.Contacts.Where(each => each.Report is { StaysLearner: false })
                .ToDictionary(each => each.MemberId, each => each.Report.LeaderPriority);
            priorities[own.Header.MemberId] = own.LeaderPriority;
            if (priorities.MaxBy(each => each.Value) is var best && best.Value > priorities.GetValueOrDefault(target))
            {
                await Console.Error.WriteLineAsync("Warning: this will be undone after a minute or more, because "
                    + $"{best.Key:x} has a higher --leader-priority, unless the new leader runs Go etcd")
                    .ConfigureAwait(false);
            }
        }
        catch (EtcdException)
        {
            // This lookup only serves a note about leader priorities, which Go etcd does not have. The leadership has been
            // transferred already, so its failure must not fail the command.
        }
    }

    private static async Task<int> MoveLeaderAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("move-leader command needs 1 argument");
        }

        var member = new MemberArgument(context.Arguments[0], error => error);
        IReadOnlyList<string> endpoints = await context.TargetsAsync().ConfigureAwait(false);
        var noLeader = new CommandException(ExitCodes.BadArguments,
            $"no leader endpoint given at [{string.Join(' ', endpoints)}]", EtcdErrors.NoLeader);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        ulong target;
        try
        {
            target = await member.FindAsync(client).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.NotSupportedForLearner)
        {
            // Go etcd's learner refuses to list the members, and no voter has responded instead.
            throw noLeader;
        }

        // The search ignores errors, so first report a cluster that is down or refuses the user.
        await CtlContext.WaitForMemberAsync(client, CancellationToken.None).ConfigureAwait(false);
        await using var direct = new DirectMemberCalls(client.Connection) { LogsIn = true };
        LeaderSearch.Leader leader = await new LeaderSearch(client.Connection, direct)
            .FindAsync([], accepts: null, CancellationToken.None).ConfigureAwait(false) ?? throw noLeader;
        MoveLeaderResponse response = await leader.CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls)
            .MoveLeaderAsync(new MoveLeaderRequest { TargetID = target }, options), CancellationToken.None).ConfigureAwait(false);
        context.Printer.Print(response, () => context.Printer.Line($"Leadership transferred from {leader.Id:x} to {target:x}"),
            json => json.Object(() => json.Header("header", response.Header)));
        await WarnOfPriorityAsync(leader, target).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    private static async Task<int> DowngradeAsync(CtlContext context, DowngradeRequest.Types.DowngradeAction action)
    {
        bool isCancel = action == DowngradeRequest.Types.DowngradeAction.Cancel;
        if (!isCancel && context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments(context.Arguments.Count == 0 ? "TARGET_VERSION not provided"
                : "too many arguments");
        }

        if (!isCancel && context.Arguments[0].Length == 0)
        {
            throw CommandException.BadArguments("target version not provided");
        }

        var request = new DowngradeRequest { Action = action, Version = isCancel ? "" : context.Arguments[0] };
        DowngradeResponse response = await context.CallAsync((calls, options) =>
            new Maintenance.MaintenanceClient(calls).DowngradeAsync(request, options)).ConfigureAwait(false);
        string word = action.ToString().ToLowerInvariant();
        context.Printer.Print(response, () =>
            context.Printer.Line($"Downgrade {word} success, cluster version {response.Version}"), json => json.Object(() =>
        {
            json.Header("header", response.Header);
            json.OptionalText("version", response.Version);
        }));
        return ExitCodes.Success;
    }
}
