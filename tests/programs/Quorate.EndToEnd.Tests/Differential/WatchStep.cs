using System.Text;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Opens several watches on one stream, makes writes, and collects the events of each watch. Only the order of events is
/// compared, because their batching depends on timing. A progress notification marks the end.
/// </summary>
internal static class WatchStep
{
    /// <param name="user">The user who opens the watch stream. The writes are always sent as root.</param>
    /// <param name="canceled">The IDs of the watches to cancel before the writes.</param>
    public static Step Of(string? user, WatchCreateRequest[] creates, long[] canceled, TxnRequest[] writes) =>
        new($"{user ?? "-"}: watches {string.Join<WatchCreateRequest>(", ", creates)}; cancel {string.Join(", ", canceled)}; "
            + $"writes {string.Join<TxnRequest>(", ", writes)}", async side =>
        {
            var responses = new StringBuilder();
            using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = side.Calls.Watches.Watch(side.As(user));
            var watching = new HashSet<long>();
            foreach (WatchCreateRequest create in creates)
            {
                await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
            }

            var events = new SortedDictionary<long, StringBuilder>();
            for (int open = creates.Length; open > 0;)
            {
                WatchResponse response = await NextAsync(stream, events);
                if (response.Created)
                {
                    open--;
                    if (!response.Canceled)
                    {
                        watching.Add(response.WatchId);
                    }

                    responses.Append(Answers.Text(response)).Append('\n');
                }
            }

            foreach (long id in canceled)
            {
                watching.Remove(id);
                var cancel = new WatchCancelRequest { WatchId = id };
                await stream.RequestStream.WriteAsync(new WatchRequest { CancelRequest = cancel });
            }

            foreach (TxnRequest write in writes)
            {
                await side.Calls.Kv.TxnAsync(write, side.As("root"));
            }

            if (watching.Count > 0)
            {
                await ProgressAsync(side, stream, events);
            }

            foreach ((long id, StringBuilder text) in events)
            {
                responses.Append(id).Append(": ").Append(text).Append('\n');
            }

            return responses.ToString();
        });

    /// <summary>
    /// Requests progress notifications until one confirms that all events up to the current revision were sent.
    /// </summary>
    private static async Task ProgressAsync(Side side, AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream,
        SortedDictionary<long, StringBuilder> events)
    {
        long revision = (await side.Calls.Kv.TxnAsync(new TxnRequest(), side.As("root"))).Header.Revision;
        using var ended = new CancellationTokenSource();
        Task asking = Task.Run(async () =>
        {
            while (!ended.IsCancellationRequested)
            {
                await stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
                await Task.Delay(20);
            }
        });
        WatchResponse response;
        do
        {
            response = await NextAsync(stream, events);
        }
        while (response.WatchId != -1 || response.Header.Revision < revision);
        await ended.CancelAsync();
        await asking;
    }

    private static async Task<WatchResponse> NextAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream,
        SortedDictionary<long, StringBuilder> events)
    {
        Assert.True(await stream.ResponseStream.MoveNext(CancellationToken.None));
        WatchResponse response = stream.ResponseStream.Current;
        if (response.Events.Count > 0 || response.Canceled)
        {
            if (!events.TryGetValue(response.WatchId, out StringBuilder? text))
            {
                events[response.WatchId] = text = new StringBuilder();
            }

            text.AppendJoin(' ', response.Events).Append(response.Canceled ? " canceled" : " ");
        }

        return response;
    }
}
