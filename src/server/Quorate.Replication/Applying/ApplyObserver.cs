using System.Diagnostics;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Metrics;
using Quorate.Protocol;
using Quorate.Replication.Metrics;

namespace Quorate.Replication.Applying;

/// <summary>
/// Counts and times applied requests, and logs slow and failed ones (spec 06 §12.6, §15). Only the applier thread uses it.
/// </summary>
internal sealed class ApplyObserver(MemberMetrics metrics, MemberOptions options)
{
    private readonly Dictionary<(string Operation, bool IsSuccess), Histogram> _times = [];
    private readonly Histogram _puts = metrics.ApplyTimes("Put", true);
    private readonly Histogram _txns = metrics.ApplyTimes("Txn", true);

    /// <param name="start">The <see cref="Stopwatch"/> timestamp at which applying the request began.</param>
    public void Observe(InternalRaftRequest request, object? response, Exception? error, long start)
    {
        TimeSpan took = Stopwatch.GetElapsedTime(start);
        TimesOf(request, error is null).Observe(took);
        if (took > options.WarningApplyDuration)
        {
            metrics.SlowApplies.Add();
            Log("apply request took too long", request, response, error, ("took", took),
                ("expected-duration", options.WarningApplyDuration),
                ("prefix", ""));
        }

        if (error is not null)
        {
            // Do not log the error that a revision is compacted. Repeating a compaction causes it, which is harmless and common.
            if (error is not EtcdException { Kind: EtcdErrorKind.Compacted })
            {
                Log("failed to apply request", request, response, error, ("took", took));
            }

            return;
        }

        switch (response)
        {
            case PutResponse:
                CountIfTxn(CountPut(request.Put));
                break;
            case DeleteRangeResponse:
                CountIfTxn(CountDelete(request.DeleteRange));
                break;
            case TxnResponse txn:
                CountIfTxn(CountTxn(request.Txn, txn));
                break;
            case LeaseGrantResponse granted:
                metrics.LeasesGranted.Add();
                metrics.LeaseTtls.Observe(granted.TTL);
                break;
            case LeaseRevokeResponse:
                metrics.LeasesRevoked.Add();
                break;
            case AlarmResponse alarms when request.Alarm.Action != AlarmRequest.Types.AlarmAction.Get:
                foreach (AlarmMember alarm in alarms.Alarms)
                {
                    metrics.CountAlarm(alarm.MemberID, alarm.Alarm.ToString().ToUpperInvariant(),
                        request.Alarm.Action == AlarmRequest.Types.AlarmAction.Activate ? 1 : -1);
                }

                break;
        }
    }

    private Histogram TimesOf(InternalRaftRequest request, bool isSuccess)
    {
        if (isSuccess && request.Put is not null)
        {
            return _puts;
        }

        if (isSuccess && request.Txn is not null)
        {
            return _txns;
        }

        string operation = RequestName.Of(request);
        if (!_times.TryGetValue((operation, isSuccess), out Histogram? times))
        {
            _times[(operation, isSuccess)] = times = metrics.ApplyTimes(operation, isSuccess);
        }

        return times;
    }

    /// <summary>
    /// Counts a request in the metric of transactions if it ran more than one operation, even if it was no Txn request.
    /// </summary>
    private void CountIfTxn(int operations)
    {
        if (operations > 1)
        {
            metrics.Txns.Add();
        }
    }

    /// <summary>
    /// Counts a put in the metrics. Returns the number of operations: 1, or 2 if the put also reads the key's previous value or
    /// lease, which counts as a range.
    /// </summary>
    private int CountPut(PutRequest put)
    {
        metrics.Puts.Add();
        metrics.PutBytes.Add(put.Key.Length + put.Value.Length);
        return 1 + CountRange(put.PrevKv || put.IgnoreValue || put.IgnoreLease);
    }

    private int CountDelete(DeleteRangeRequest delete)
    {
        metrics.Deletes.Add();
        return 1 + CountRange(delete.PrevKv);
    }

    private int CountRange(bool isRead)
    {
        int count = isRead ? 1 : 0;
        metrics.Ranges.Add(count);
        return count;
    }

    /// <summary>Counts the operations of the branch that ran in the metrics, and returns their number.</summary>
    private int CountTxn(TxnRequest request, TxnResponse response)
    {
        int count = 0;
        IList<RequestOp> branch = response.Succeeded ? request.Success : request.Failure;
        for (int index = 0; index < response.Responses.Count; index++)
        {
            ResponseOp answer = response.Responses[index];
            count += answer.ResponseCase switch
            {
                ResponseOp.ResponseOneofCase.ResponsePut => CountPut(branch[index].RequestPut),
                ResponseOp.ResponseOneofCase.ResponseDeleteRange => CountDelete(branch[index].RequestDeleteRange),
                ResponseOp.ResponseOneofCase.ResponseTxn => CountTxn(branch[index].RequestTxn, answer.ResponseTxn),
                _ => CountRange(isRead: true),
            };
        }

        return count;
    }

    /// <summary>
    /// Formats a request, or only names it if that fails, as it can when the heap is full. An exception would end the applier of
    /// every member at the same entry, and again at each start.
    /// </summary>
    private static string TextOf(InternalRaftRequest request)
    {
        try
        {
            return RequestLogText.Of(request);
        }
        catch (Exception error)
        {
            return $"{RequestName.Of(request)} (not shown: {error.Message})";
        }
    }

    private void Log(string message, InternalRaftRequest request, object? response, Exception? error,
        params (string, object?)[] fields)
    {
        if (options.Log is not null)
        {
            fields =
            [
                .. fields, ("request", TextOf(request)),
                ("response", response is Google.Protobuf.IMessage answer ? $"size:{answer.CalculateSize()}" : ""),
            ];
            options.Log(LogLevel.Warn, message, error is null ? fields
                : [.. fields, ("error", RequestLogText.WithoutPrefix(error.Message))]);
        }
    }
}
