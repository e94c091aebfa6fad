using System.Text.Json;
using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Plans;

/// <summary>Prints a plan, and its result, as text or as JSON.</summary>
/// <param name="newLeaseTtl">The TTL of the new lease for keys that cannot keep their own; null if they get no lease.</param>
internal sealed class PlanOutput(PlanKind kind, CommandStreams terminal, bool isJson, TimeSpan? newLeaseTtl)
{
    private readonly long[] _planned = new long[Enum.GetValues<PlanAction>().Length];
    private long _cutValues;

    public long Written { get; private set; }

    /// <summary>
    /// The number of planned writes that had to be skipped while writing. Keys that the plan already showed as skipped do not
    /// count.
    /// </summary>
    public long Skipped { get; private set; }

    public long Writes => Planned(PlanAction.Create) + Planned(PlanAction.Update) + Planned(PlanAction.Delete);

    private long Skips => _planned.Sum() - Writes;

    /// <summary>Prints a message for a person. If the output is JSON, the message goes to standard error instead.</summary>
    public void Say(string text)
    {
        Flush();
        (isJson ? terminal.Error : terminal.Output).WriteLine(text);
        terminal.Output.Flush();
    }

    /// <summary>Erases the progress line, and flushes standard output.</summary>
    public void Flush()
    {
        ShowProgress("");
        terminal.Output.Flush();
    }

    /// <inheritdoc cref="ConsoleProgress.Show"/>
    public void ShowProgress(string step, long done = 0, long total = 0)
    {
        terminal.Progress?.Show(step, done, total);
        if (step.Length == 0)
        {
            terminal.Progress?.Interrupt(() => { });
        }
    }

    public void ShowPlanned(PlanStep step)
    {
        _planned[(int)step.Action]++;
        if (isJson)
        {
            JsonLine.Write(terminal.Output, json =>
            {
                WriteStep(json, "step", step);
                WritePair(json, "now", step.Now);
                WritePair(json, "then", step.Then);
                json.WriteBoolean("leaseEnded", step.HasLeaseEnded);
            });
        }
        else if (step is { Action: PlanAction.Update, Now.Value: var before, Then.Value: var after } && before != after
            && (ValueText.IsCut(before) || ValueText.IsCut(after)) && ValueDiff.CanCompare(before, after))
        {
            terminal.Output.WriteLine($"update  {GoText.Quote(step.Key.Span)}  "
                + $"{GoText.Size(before.Length)} -> {GoText.Size(after.Length)}{Leases(step)}");
            (List<string> lines, bool isCut) = ValueDiff.Of(before, after);
            _cutValues += isCut ? 1 : 0;
            foreach (string line in lines)
            {
                terminal.Output.WriteLine($"      {line}");
            }
        }
        else
        {
            _cutValues += step.Writes && (ValueText.IsCut(step.Now?.Value) || ValueText.IsCut(step.Then?.Value)) ? 1 : 0;
            terminal.Output.WriteLine(Line(step));
        }
    }

    public void EndPlan(long revision, PlanDigest digest) => EndPlan(json =>
    {
        json.WriteNumber("planRevision", revision);
        json.WriteString("planDigest", $"{digest}");
    });

    /// <param name="identify">Writes the JSON fields that identify the plan.</param>
    public void EndPlan(Action<Utf8JsonWriter> identify)
    {
        if (isJson)
        {
            JsonLine.Write(terminal.Output, json =>
            {
                json.WriteString("type", "plan");
                identify(json);
                json.WriteNumber("create", Planned(PlanAction.Create));
                json.WriteNumber("update", Planned(PlanAction.Update));
                json.WriteNumber("delete", Planned(PlanAction.Delete));
                json.WriteNumber("skip", Skips);
            });
        }

        Say(Writes + Skips == 0 ? $"There is nothing to {kind.Command}."
            : $"Keys: {Planned(PlanAction.Create)} to create, {Planned(PlanAction.Update)} to update, "
                + $"{Planned(PlanAction.Delete)} to delete, {Skips} to skip.");
        if (_cutValues > 0)
        {
            Say($"The values of {ValueText.Keys(_cutValues)} are shown only in part. --write-out json has them whole.");
        }
    }

    /// <summary>
    /// Counts the outcome of a planned write. A step that no longer has <c>Writes</c> was skipped by the writer, and is printed.
    /// </summary>
    public void ShowDone(PlanStep step)
    {
        if (step.Writes)
        {
            ShowProgress($"{++Written} of {Writes} keys written");
            return;
        }

        Skipped++;
        if (isJson)
        {
            JsonLine.Write(terminal.Output, json => WriteStep(json, "skipped", step));
        }
        else
        {
            Say(Line(step));
        }
    }

    /// <param name="failure">What has ended the work early; null if it is finished.</param>
    /// <param name="describe">Writes further JSON fields.</param>
    public void EndWriting(Exception? failure, Action<Utf8JsonWriter> describe)
    {
        if (isJson)
        {
            JsonLine.Write(terminal.Output, json =>
            {
                json.WriteString("type", "result");
                json.WriteBoolean("finished", failure is null);
                json.WriteNumber("written", Written);
                json.WriteNumber("skipped", Skipped);
                describe(json);
            });
        }

        Say($"Wrote {Written} of {ValueText.Keys(Writes)}.");
        if (failure is not (null or PlanStoppedException or CommandException or EtcdException { IsTransient: false }))
        {
            Say("A transaction that got no response may have been written too. The first command above continues safely.");
        }
    }

    /// <summary>The error with which a command ends when its plan has stopped.</summary>
    public CommandException Stopped(PlanStoppedException reason) => new(ExitCodes.Error, Written == 0
        ? $"nothing was written: {reason.Message}" : $"{reason.Message}; a new plan shows what is left");

    private static void WriteStep(Utf8JsonWriter json, string type, PlanStep step)
    {
        (string action, string? reason) = step.Action switch
        {
            PlanAction.Create => ("create", null),
            PlanAction.Update => ("update", null),
            PlanAction.Delete => ("delete", null),
            PlanAction.SkipChanged => ("skip", "changed"),
            PlanAction.SkipLeaseEnded => ("skip", "leaseEnded"),
            PlanAction.SkipDenied => ("skip", "denied"),
            PlanAction.SkipLeased => ("skip", "leased"),
            PlanAction.SkipOnlyCopy => ("skip", "onlyCopy"),
            PlanAction.SkipCopyDeleted => ("skip", "copyDeleted"),
            _ => ("skip", "tooLarge"),
        };
        json.WriteString("type", type);
        json.WriteString("action", action);
        json.WriteString("reason", reason);
        json.WriteBase64String("key", step.Key.Span);
    }

    private static void WritePair(Utf8JsonWriter json, string name, KeyValue? pair)
    {
        if (pair is null)
        {
            json.WriteNull(name);
            return;
        }

        json.WriteStartObject(name);
        json.WriteBase64String("value", pair.Value.Span);
        json.WriteNumber("revision", pair.ModRevision);
        json.WriteString("lease", pair.Lease is 0 or PlanStep.ForeignLease ? null : GoText.LeaseId(pair.Lease));
        json.WriteEndObject();
    }

    private static string LeaseName(long lease) => lease switch
    {
        0 => "no lease",
        PlanStep.ForeignLease => "its lease",
        _ => $"lease {GoText.LeaseId(lease)}",
    };

    public long Planned(PlanAction action) => _planned[(int)action];

    private string Line(PlanStep step)
    {
        string key = GoText.Quote(step.Key.Span);
        return step.Action switch
        {
            PlanAction.Create => $"create  {key}  {ValueText.Of(step.Then!.Value)}{Leases(step)}",
            PlanAction.Update => $"update  {key}  {ValueText.OfChange(step.Now!.Value, step.Then!.Value)}{Leases(step)}",
            PlanAction.Delete => $"delete  {key}  {ValueText.Of(step.Now!.Value)}{Leases(step)}",
            PlanAction.SkipChanged => $"skip    {key}  it was changed later",
            PlanAction.SkipLeaseEnded => $"skip    {key}  its {LeaseName(step.Then!.Lease)} has ended",
            PlanAction.SkipLeased when step is { Now: null, HasLeaseEnded: false } =>
                $"skip    {key}  it was a place in the queue of a lock or an election",
            PlanAction.SkipLeased when step.Guard is { Lease: not 0 } => $"skip    {key}  its source has a lease",
            PlanAction.SkipLeased =>
                $"skip    {key}  it has a lease in the {(step.Now is { Lease: not 0 } ? "cluster" : "file")}",
            PlanAction.SkipOnlyCopy => $"skip    {key}  its old name does not get this value back",
            PlanAction.SkipCopyDeleted =>
                $"skip    {key}  it was deleted under its new name, {GoText.Quote(step.Guard!.Key.Span)}",
            PlanAction.SkipDenied =>
                $"skip    {key}  this user may not write it, or another key of its {LeaseName(step.Then!.Lease)}",
            _ => $"skip    {key}  it is too large for a transaction of this cluster (--max-request-bytes)",
        };
    }

    /// <summary>
    /// Describes a key's lease before a step (<c>Now</c>) and after it (<c>Then</c>); empty if neither state has a lease.
    /// </summary>
    private string Leases(PlanStep step)
    {
        string? before = step.Now is null ? null : LeaseName(step.Now.Lease);
        string? after = step switch
        {
            { Then: null } => null,
            { HasLeaseEnded: true } =>
                $"{(newLeaseTtl is null ? "no lease" : "a new lease")} in place of {LeaseName(step.Then.Lease)}",
            _ => LeaseName(step.Then.Lease),
        };
        return (step.Now?.Lease ?? 0) == 0 && (step.Then?.Lease ?? 0) == 0 ? ""
            : $"  ({string.Join(" -> ", new[] { before, after }.OfType<string>().Distinct())})";
    }
}
