using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using SortOrder = Quorate.Protocol.RangeRequest.Types.SortOrder;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// An intended difference. If a range has a limit and a sort target, but no sort order and no filter, etcd sorts only the first
/// keys by name, one more than the limit. Quorate sorts all keys, as both do for the order ASCEND (spec 02 §3).
/// </summary>
internal static class SortWithoutOrder
{
    /// <summary>Copies a request, and makes such ranges ask for ASCEND, to get Quorate's result from etcd.</summary>
    public static T Ascending<T>(T request)
        where T : IMessage
    {
        IMessage copy = request.Descriptor.Parser.ParseFrom(request.ToByteString());
        foreach (RangeRequest range in RangesOf(copy).Where(IsAffected))
        {
            range.SortOrder = SortOrder.Ascend;
        }

        return (T)copy;
    }

    /// <summary>
    /// For a recording, which cannot be asked again. Returns a response with empty pairs in those ranges in which etcd has left
    /// keys unsorted. The number of the pairs and all else stay.
    /// </summary>
    public static string Mask(IMessage request, string answer)
    {
        if (!RangesOf(request).Any(IsAffected) || answer.StartsWith("error", StringComparison.Ordinal))
        {
            return answer;
        }

        MessageParser parser = request is RangeRequest ? RangeResponse.Parser : TxnResponse.Parser;
        IMessage response = parser.ParseJson(answer);
        Mask(request, response);
        return $"{response}";
    }

    private static void Mask(IMessage? request, IMessage? response)
    {
        if (request is RangeRequest range && response is RangeResponse found
            && IsAffected(range) && found.Count > range.Limit + 1)
        {
            for (int index = 0; index < found.Kvs.Count; index++)
            {
                found.Kvs[index] = new KeyValue();
            }
        }
        else if (request is TxnRequest txn && response is TxnResponse result)
        {
            foreach ((RequestOp asked, ResponseOp given) in (result.Succeeded ? txn.Success : txn.Failure).Zip(result.Responses))
            {
                Mask(asked.RequestRange, given.ResponseRange);
                Mask(asked.RequestTxn, given.ResponseTxn);
            }
        }
    }

    private static bool IsAffected(RangeRequest range) => range is
    {
        Limit: > 0, SortOrder: SortOrder.None, SortTarget: not SortTarget.Key,
        MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0,
    };

    private static IEnumerable<RangeRequest> RangesOf(IMessage? request) => request switch
    {
        RangeRequest range => [range],
        TxnRequest txn => txn.Success.Concat(txn.Failure)
            .SelectMany(each => RangesOf(each.RequestRange ?? (IMessage)each.RequestTxn)),
        _ => [],
    };
}
