using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Moving;
using Quorate.Admin.Plans;

namespace Quorate.WebConsole;

/// <summary>
/// Gives the console's web pages what "etcdctl copy" and "etcdctl rename" do. Neither the page nor the host holds the plan: the
/// page sends back its revision and its digest.
/// </summary>
internal static class MoveRoutes
{
    /// <summary>The most keys and bytes that the page gets of each kind: overwritten, created, skipped and kept.</summary>
    private const int ShownKeys = 200;
    private const int ShownBytes = 16 << 20;

    /// <summary>Sends the steps for the first keys as progress, each with the name of its source.</summary>
    /// <remarks>With the field "start", it plans the way back, whose steps the page has written like those of an undo.</remarks>
    public static async Task<JsonObject> PlanAsync(ConsoleCall call)
    {
        Dictionary<string, (int Keys, long Bytes)> sent = [];

        // The page shows what a rename would overwrite, and asks for that consent before it writes.
        KeyMove move = Read(call) with { Overwrites = true };
        var mover = new KeyMover(call.Client, move);
        if (call.Start() is { } start)
        {
            return await SentPlan.SendReverseAsync(call, mover.Live, move.Kind, mover.ReplayAsync(start, call.Cancellation));
        }

        (MovePlan plan, PlanReview review) = await mover.PlanAsync(null, ShowAsync, call.Cancellation);
        JsonObject result = await PlanJson.OfReviewAsync(review, plan.Notes(), plan.Obstacles(), call.Cancellation);
        result["revision"] = plan.Revision;
        result["digest"] = $"{plan.Digest}";
        result["count"] = plan.Count;
        result["copied"] = plan.Copied;
        result["skipped"] = plan.Skipped;
        result["overwritten"] = plan.Overwritten;
        result["isAtOnce"] = plan.FitsTransaction;
        result["transactions"] = move.DescribeTransactions(plan.FitsTransaction);
        return result;

        async Task ShowAsync(MovedKey key)
        {
            bool isKept = key is { IsCopied: true, IsSkipped: false };
            PlanStep step = key.Copy;
            string kind = isKept ? "keep" : $"{step.Action}";
            (int keys, long bytes) = sent.GetValueOrDefault(kind);
            if (keys == ShownKeys || bytes > ShownBytes)
            {
                return;
            }

            sent[kind] = (keys + 1, bytes + key.Then.CalculateSize() + (key.Now?.CalculateSize() ?? 0));
            JsonObject json = PlanJson.Of(isKept ? step with { Now = null } : step);
            json["source"] = key.Source.Key.ToBase64();
            if (isKept)
            {
                json["action"] = kind;
            }

            await call.SendAsync(json);
        }
    }

    /// <summary>
    /// Sends the numbers of copied and deleted keys as progress, the last time even if an error follows. The result has the field
    /// "transactions" if nothing was written, because the cluster allows no single transaction of that size.
    /// </summary>
    public static async Task<JsonObject> WriteAsync(ConsoleCall call)
    {
        KeyMove move = Read(call);
        long revision = call.Revision();
        PlanDigest digest = call.Digest();
        var mover = new KeyMover(call.Client, move) { MayBeRepeated = true };
        long copied = 0, deleted = 0;
        bool isWritten;
        try
        {
            isWritten = await mover.WriteAsync(revision, digest, call.Flag("isAtOnce"), mover.CreateWriter(Count),
                call.Cancellation);
        }
        finally
        {
            await call.SendAsync(Progress());
        }

        if (!isWritten)
        {
            return new JsonObject { ["transactions"] = move.DescribeTransactions(isAtOnce: false) };
        }

        return new JsonObject { ["warning"] = await mover.FindLeftoversAsync(call.Cancellation) };

        void Count(PlanStep step)
        {
            if (step.Then is null)
            {
                deleted++;
            }
            else
            {
                copied++;
            }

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
            call.Flag("isFolder"), call.Flag("isRename"))
        {
            Separator = ByteString.CopyFromUtf8(call.Text("separator")),
            Leases = call.Leases(),
            Overwrites = call.Flag("overwrites"),
            Names = OptionNames.Fields,
        };
        if (move.FindMistake() is { } mistake)
        {
            throw new ArgumentException(mistake);
        }

        return move;
    }
}
