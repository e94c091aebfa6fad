using System.Globalization;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.Text;
using Quorate.Protocol.Verdicts;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The command "member status": prints the state of each member, how many more failures the cluster can tolerate, and what needs
/// attention.
/// </summary>
internal static class MemberStatusCommand
{
    private const int HasAdvice = 6;
    private const int HasFault = 7;
    private const int IsDown = 8;
    private const string Unknown = "-";

    private static readonly string[] s_columns =
        ["Name", "ID", "Role", "State", "Last Contact", "Lag", "DB Size", "Version", "Quorate"];

    public static readonly CtlCommand Command = new("member status", "",
        "Shows the state of each member, how many more member failures the cluster can tolerate, and any problems. The exit "
        + $"code is 0 if there are no problems, {HasAdvice} if there are only recommendations, {HasFault} if a member is faulty "
        + $"or an alarm is active, and {IsDown} if there is no leader or no progress",
        "etcdctl member status", _ => { }, RunAsync);

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("member status takes no arguments");
        }

        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        ClusterVerdict verdict = await client.GetVerdictAsync().ConfigureAwait(false);
        IReadOnlyList<Concern> concerns = await CompactionAdvice.AddAsync(verdict, client).ConfigureAwait(false);
        Printer printer = context.Printer;
        bool isForPeople = context.Format is "simple" or "table";
        if (isForPeople)
        {
            IEnumerable<string> advice = concerns.Select(each => $"{each}").Concat(verdict.Placement.DescribeObstacles());
            string list = string.Concat(advice.Select(each => $"\n- {InvisibleCharEscaper.OneLine(each)}"));
            printer.Line($"The cluster {verdict.Summary}.{list}\n");
        }

        printer.Print(null, () => printer.Write(TableOf(verdict).ToColumns()),
            json => WriteJson(json, verdict, concerns, context.IsHex), () => PrintFields(printer, verdict, concerns),
            () => TableOf(verdict));
        if (isForPeople && verdict.Placement.Describe().ToArray() is [_, ..] sentences)
        {
            printer.Line($"\n{string.Join('\n', sentences.Select(InvisibleCharEscaper.OneLine))}");
        }

        // Deployments wait for the code 0. A team that meets its own limit must not hold them up, since the cluster is healthy.
        return verdict switch
        {
            { FailureTolerance: < 0 } => IsDown,
            _ when concerns.All(concern => concern.Kind == ConcernKind.LimitReached) => ExitCodes.Success,
            _ => verdict.Concerns.Any(concern => concern.IsFault) ? HasFault : HasAdvice,
        };
    }

    /// <summary>The role for programs. It is "learner" for a replica too, which a field of its own marks.</summary>
    private static string RoleOf(MemberObservation member) => member switch
    {
        { IsLeader: true } => "leader",
        { IsLearner: true } => "learner",
        _ => "voter",
    };

    private static string StateOf(MemberObservation member) => member.Condition.ToString().ToLowerInvariant();

    private static string[] Cells(MemberObservation member) =>
    [
        member.Name.Length > 0 ? member.Name : Unknown, member.Id.ToString("x"),
        member.IsReplica ? "replica" : RoleOf(member), StateOf(member),
        member.LastContact switch
        {
            null => Unknown,
            { TotalSeconds: < 1 } => "now",
            { } silence => $"{GoText.Duration(TimeSpan.FromSeconds((long)silence.TotalSeconds))} ago",
        },
        member.Lag?.ToString(CultureInfo.InvariantCulture) ?? Unknown,
        member.DatabaseSize is { } size ? GoText.Size(size) : Unknown, member.Version ?? Unknown,
        member.QuorateCommit is { } commit ? $"{member.QuorateVersion}+{commit}" : member.QuorateVersion ?? Unknown,
    ];

    private static Table TableOf(ClusterVerdict verdict)
    {
        Spare[] spares = verdict.Placement.Spares;
        bool hasZones = verdict.Members.Any(member => member.Zone.Length > 0) || spares.Any(spare => spare.Zone.Length > 0);
        bool hasPriorities = verdict.Members.Any(member => member.Report.LeaderPriority != 0);
        string[] Row(IEnumerable<string> cells, string zone, string priority) => [.. cells
            .Concat(hasZones ? [zone.Length > 0 ? zone : Unknown] : [])
            .Concat(hasPriorities ? [priority] : [])];

        var table = new Table(Row(s_columns, "Zone", "Priority"));
        foreach (MemberObservation member in verdict.Members)
        {
            table.Add(Row(Cells(member), member.Zone, member.IsUp ? $"{member.Report.LeaderPriority}" : Unknown));
        }

        foreach (Spare spare in spares)
        {
            string[] known = [spare.Name, Unknown, "spare", PlacementReport.StateOf(spare)];
            table.Add(Row(known.Concat(Enumerable.Repeat(Unknown, s_columns.Length - known.Length)), spare.Zone, Unknown));
        }

        return table;
    }

    /// <summary>
    /// Returns the known numbers of a member, with their names in the formats "fields" and "json". Unlike in etcd's JSON, a zero
    /// is included, except for the leader priority.
    /// </summary>
    private static IEnumerable<(string Field, string Json, string Value)> NumbersOf(MemberObservation member) =>
        new (string Field, string Json, string Value)[]
        {
            ("LastContactMs", "lastContactMs", $"{(long?)member.LastContact?.TotalMilliseconds}"),
            ("Lag", "lag", $"{member.Lag}"),
            ("DBSize", "dbSize", $"{member.DatabaseSize}"),
            ("DBSizeQuota", "dbSizeQuota", $"{member.Quota}"),
            ("LeaderPriority", "leaderPriority", member.Report.LeaderPriority == 0 ? "" : $"{member.Report.LeaderPriority}"),
        }.Where(number => number.Value.Length > 0);

    private static void WriteJson(JsonWriter json, ClusterVerdict verdict, IReadOnlyList<Concern> concerns,
        bool isHex) => json.Object(() =>
    {
        json.Name("summary").Text(verdict.Summary);
        json.Name("failureTolerance").Raw($"{verdict.FailureTolerance}");
        json.Name("members").Array(verdict.Members, member => json.Object(() =>
        {
            json.Id("ID", member.Id, isHex);
            json.Name("name").Text(member.Name);
            json.Name("role").Text(RoleOf(member));
            json.Truth("isReplica", member.IsReplica);
            json.Name("state").Text(StateOf(member));
            foreach ((_, string name, string value) in NumbersOf(member))
            {
                json.Name(name).Raw(value);
            }

            json.OptionalText("zone", member.Zone);
            json.OptionalText("version", member.Version ?? "");
            json.OptionalText("quorateVersion", member.QuorateVersion ?? "");
            json.OptionalText("quorateCommit", member.QuorateCommit ?? "");
        }));
        json.Name("concerns").Array(concerns, concern => json.Object(() =>
        {
            json.Name("kind").Text(concern.KindName);
            json.Name("isFault").Raw(concern.IsFault ? "true" : "false");
            json.Id("memberID", concern.MemberId, isHex);
            json.Name("text").Text(concern.Text);
            json.OptionalText("command", concern.Command ?? "");
        }));
        WriteJson(json, verdict.Placement);
    });

    private static void WriteJson(JsonWriter json, PlacementReport placement)
    {
        if (placement.PauseMs > 0)
        {
            json.Name("pauseMs").Raw($"{placement.PauseMs}");
        }

        if (placement.CriticalZones is { } zones)
        {
            json.Name("criticalZones").Array(zones, zone => json.Text(zone));
        }

        if (placement.Spares is [_, ..] spares)
        {
            json.Name("spares").Array(spares, spare => json.Object(() =>
            {
                json.Name("name").Text(spare.Name);
                json.OptionalText("zone", spare.Zone);
                json.Name("state").Text(PlacementReport.StateOf(spare));
                json.OptionalText("reason", spare.Obstacle.Length > 0 ? spare.Obstacle : spare.Doubt);
            }));
        }

        if (placement.Changes is [_, ..] changes)
        {
            json.Name("automaticChanges").Array(changes, change => json.Object(() =>
            {
                json.Name("ageMs").Raw($"{change.AgeMs}");
                json.Name("text").Text(change.Text);
            }));
        }
    }

    private static void PrintFields(Printer printer, ClusterVerdict verdict, IReadOnlyList<Concern> concerns)
    {
        printer.QuotedField("Summary", verdict.Summary);
        printer.Field("FailureTolerance", verdict.FailureTolerance);
        verdict.Placement.DescribeObstacles().Concat(verdict.Placement.Describe()).ToList()
            .ForEach(sentence => printer.QuotedField("Placement", sentence));
        foreach (MemberObservation member in verdict.Members)
        {
            printer.Line("");
            printer.IdField("ID", member.Id);
            printer.QuotedField("Name", member.Name);
            printer.QuotedField("Role", RoleOf(member));
            if (member.IsReplica)
            {
                printer.Field("IsReplica", "true");
            }

            printer.QuotedField("State", StateOf(member));
            foreach ((string name, _, string value) in NumbersOf(member))
            {
                printer.Field(name, value);
            }

            printer.QuotedField("Version", member.Version ?? "");
            if (member.QuorateVersion is { } version)
            {
                printer.QuotedField("QuorateVersion", version);
                printer.QuotedField("QuorateCommit", member.QuorateCommit ?? "");
            }
        }

        foreach (Concern concern in concerns)
        {
            printer.Line("");
            printer.QuotedField("Concern", concern.KindName);
            printer.IdField("MemberID", concern.MemberId);
            printer.QuotedField("Text", concern.Text);
            printer.QuotedField("Command", concern.Command ?? "");
        }
    }
}
