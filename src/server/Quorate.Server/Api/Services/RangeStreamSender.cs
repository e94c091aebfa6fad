using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Sends the result of a range as the messages of a RangeStream call. The number of pairs per message is doubled or halved to
/// keep the messages near a target size (spec 02 §3).
/// </summary>
internal static class RangeStreamSender
{
    private const int FirstCount = 10;

    /// <param name="targetSize">The intended size of a message in bytes.</param>
    /// <param name="isWhole">
    /// True to fill even the first message up to twice the target size; false to begin with <c>FirstCount</c> pairs.
    /// </param>
    public static async Task SendAsync(GrpcCall call, LazyResponse response, long targetSize, bool isWhole)
    {
        response.Read.Failed += call.Stream.BreakOff;
        call.Progressed += response.Read.Touch;
        response.Prolong();
        ResponseRows unsent = response.RowsOf(response.Message)!;
        long count = isWhole ? int.MaxValue : FirstCount;
        try
        {
            do
            {
                await response.Job.TurnAsync();
                call.ThrowIfCancelled();
                var body = new KvResponseBody(response.NextStreamMessage(count, 2 * targetSize));
                await call.RecordAndSendAsync(body).ConfigureAwait(false);
                count = NextCount(count, body.MessageSize, targetSize);
            }
            while (unsent.Count > 0);
        }
        catch
        {
            // If the server has ended the database read behind this response, as it may for a slow client, throw the error that
            // says why, instead of the generic one from the stream.
            response.Read.ThrowIfEnded();
            throw;
        }
    }

    private static long NextCount(long count, long size, long targetSize)
    {
        if (size < targetSize / 2)
        {
            return Math.Min(2 * count, int.MaxValue);
        }

        return size > 2 * targetSize ? Math.Max(count / 2, 1) : count;
    }
}
