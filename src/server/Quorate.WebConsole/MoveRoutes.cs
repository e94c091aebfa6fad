using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Moving;
using Quorate.Admin.Undo;

namespace Quorate.WebConsole;

/// <summary>
/// Gives the console's web pages what "etcdctl copy" and "etcdctl rename" do. Neither the page nor the host holds the plan: the
/// page sends back its revision and its digest.
/// </summary>
internal static class MoveRoutes
{
    /// <summary>The keys that the page gets of each kind: those that are overwritten, created and kept.</summary>
    private const int ShownKeys = 200;

    /// <summary>Sends the first keys as progress, with the value that each overwrites.</summary>
    public static async Task<JsonObject> PlanAsync(ConsoleCall call)
    {
        Dictionary<string, int> sent = [];
        KeyMove move = Read(call);
        MovePlan plan = await new KeyMover(call.Client, move).PlanAsync(earlier: null, key =>
        {
            string action = key switch { { IsCopied: true } => "keep", { Now: null } => "create", _ => "overwrite" };
            return (sent[action] = sent.GetValueOrDefault(action) + 1) > ShownKeys ? Task.CompletedTask
                : call.SendAsync(new JsonObject
                {
                    ["action"] = action,
                    ["source"] = key.Source.Key.ToBase64(),
                    ["key"] = key.Then.Key.ToBase64(),
                    ["now"] = UndoJson.Of(key.IsCopied ? null : key.Now),
                });
        }, call.Cancellation);
        return new JsonObject
        {
            ["revision"] = plan.Revision,
            ["digest"] = plan.Digest,
            ["count"] = plan.Count,
            ["overwritten"] = plan.Overwritten,
            ["isAtOnce"] = plan.FitsTransaction,
            ["notes"] = HealthVerdictJson.Texts(plan.Notes()),
            ["transactions"] = move.DescribeTransactions(plan.FitsTransaction),
            ["obstacles"] = HealthVerdictJson.Texts(plan.Obstacles),
        };
    }

    /// <summary>
    /// Sends the numbers of copied and deleted keys as progress, the last time even if an error follows. The result has the field
    /// "transactions" if nothing was written, because the cluster allows no single transaction of that size.
    /// </summary>
    public static async Task<JsonObject> WriteAsync(ConsoleCall call)
    {
        KeyMove move = Read(call);
        long revision = call.Revision();
        var mover = new KeyMover(call.Client, move);
        long copied = 0, deleted = 0;
        bool isWritten;
        try
        {
            isWritten = await mover.WriteAsync(revision, call.Text("digest"), call.Flag("isAtOnce"), Count, call.Cancellation);
        }
        finally
        {
            await call.SendAsync(Progress());
        }

        return isWritten ? new JsonObject { ["warning"] = await mover.FindLeftoversAsync(call.Cancellation) }
            : new JsonObject { ["transactions"] = move.DescribeTransactions(isAtOnce: false) };

        void Count(UndoStep step)
        {
            (step.Then is null ? ref deleted : ref copied)++;
            if ((copied + deleted) % 64 == 1)
            {
                call.Report(Progress());
            }
        }

        JsonObject Progress() => new() { ["copied"] = copied, ["deleted"] = deleted };
    }

    private static KeyMove Read(ConsoleCall call)
    {
        var move = new KeyMove(ByteString.FromBase64(call.Text("from")), ByteString.FromBase64(call.Text("to")),
            call.Flag("isFolder"), call.Flag("isRename"));
        return move.FindMistake(ByteString.CopyFromUtf8(call.Text("separator"))) is { } mistake
            ? throw new ArgumentException(mistake) : move;
    }
}
