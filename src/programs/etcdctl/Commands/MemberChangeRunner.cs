using Quorate.Client;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>Runs a change of the membership for as long as --wait allows.</summary>
internal static class MemberChangeRunner
{
    public static readonly Flag<TimeSpan> Wait = Flag.Duration("wait", "0s",
        "How long to keep retrying if the cluster rejects the membership change because some members have not yet started, "
        + "connected or caught up");

    public static FlagSet Flags(FlagSet flags) => flags.Add(Wait);

    /// <summary>Repeats one request while the cluster is not ready, so that a script can make one change after another.</summary>
    /// <param name="finish">Runs after the change, while the client is still open.</param>
    public static async Task<T> RunAsync<T>(CtlContext context, Func<EtcdClient, Task<T>> change,
        Func<EtcdClient, T, Task>? finish = null)
    {
        TimeSpan wait = WaitOf(context);
        await using EtcdClient client = await context.ConnectAsync(wait: wait, rotates: wait.Ticks > 0).ConfigureAwait(false);
        HashSet<string> shown = [];
        T result = await client.ChangeWhenReadyAsync(() => change(client), wait, Show, CancellationToken.None)
            .ConfigureAwait(false);
        await (finish?.Invoke(client, result) ?? Task.CompletedTask).ConfigureAwait(false);
        return result;

        void Show(EtcdException error)
        {
            if (shown.Add(error.Message))
            {
                Console.Error.WriteLine($"Waiting: {error.Advice ?? error.Message}");
            }
        }
    }

    /// <summary>Runs a change of several steps that ends with a new voter. Prints its progress, and then that voter.</summary>
    /// <param name="replaced">The name or ID of the member that the change removes; null if it only adds one.</param>
    public static async Task<int> RunStepsAsync(CtlContext context, string? replaced,
        Func<EtcdClient, IProgress<MemberChangeProgress>, CancellationToken, Task<MemberInfo>> change)
    {
        TimeSpan wait = WaitOf(context);
        Printer printer = context.Printer;
        using var limit = new CancellationTokenSource(wait > TimeSpan.Zero && wait.Days < 40 ? wait : Timeout.InfiniteTimeSpan);
        await using EtcdClient client = await context.ConnectAsync(wait: wait, rotates: true).ConfigureAwait(false);
        var progress = new MemberProgressOutput(printer, context.Flags);
        MemberInfo[] before;
        MemberInfo added;
        try
        {
            before = replaced is null ? [] : await GoneEndpointNotice.ListAsync(client, limit.Token).ConfigureAwait(false);
            added = await change(client, progress, limit.Token).ConfigureAwait(false);
        }
        catch (ArgumentException mistake)
        {
            throw CommandException.BadArguments(mistake.Message);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            throw new CommandException(ExitCodes.Interrupted,
                $"not finished after {GoText.Duration(wait)}; run the same command again to continue");
        }

        var member = new Member { ID = added.Id, Name = added.Name };
        member.PeerURLs.AddRange(added.PeerUrls);
        member.ClientURLs.AddRange(added.ClientUrls);
        string outcome = progress.HasReported ? "Done" : "Nothing was changed";
        printer.Print(member,
            () => printer.Line($"{outcome}: {added.Name} ({added.IdText}) is a voter at {string.Join(',', added.PeerUrls)}"),
            json => json.Object(() => json.Name("member").Member(member, context.IsHex)),
            () => MemberOutput.Fields(printer, member), () => MemberOutput.TableOf([member]));
        MemberInfo[] others = [.. before.Where(each => each.Id != added.Id)], removed = MemberLookup.Find(others, replaced ?? "");
        await GoneEndpointNotice.PrintAsync(context, client, removed, [.. others.Except(removed), added]).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    private static TimeSpan WaitOf(CtlContext context) =>
        context.Flags.Get(Wait) is { Ticks: > 0 } wait ? wait : TimeSpan.Zero;
}
