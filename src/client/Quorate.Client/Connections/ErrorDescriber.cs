using System.Globalization;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Namespacing;
using Quorate.Client.Receiving;
using Quorate.Protocol;
using Quorate.Protocol.Text;

namespace Quorate.Client.Connections;

/// <summary>
/// Adds the operation, the member and the exhausted limit to the message of an error. Of a request, it shows only the kind and
/// one key, so no value or password can get into a log.
/// </summary>
internal sealed class ErrorDescriber(EtcdClientOptions options, EndpointPool endpoints)
{
    private const int MaxKeyBytes = 200;

    /// <summary>Sets the message of an error, unless it has one from an inner operation, such as a login.</summary>
    /// <param name="request">The request without its namespace; null if it is unknown.</param>
    /// <param name="member">The endpoint of the last attempt; null if none was chosen.</param>
    /// <param name="timeout">The time limit that has run out; null if none has.</param>
    public EtcdException Describe(EtcdException error, IMessage? request, KeyNamespace? keys, Endpoint? member,
        TimeSpan? timeout = null)
    {
        if (options.KeepsEtcdTexts || error.Description is not null)
        {
            return error;
        }

        bool foundNone = error.InnerException is RpcException call && CallFailure.FoundNoConnection(call);
        string user = options.User is not null && error.Is(ErrorTraits.Denied) ? $" by the user {options.User}" : "";
        string place = member is null || foundNone ? "" : $" at {NameOf(member)}";
        string attempts = foundNone
            ? $" (tried {string.Join("; ", endpoints.All.Select(each => $"{NameOf(each)}: {each.Trouble ?? "no response"}"))})"
            : "";
        if (timeout is not null && !foundNone && member is { LacksLeader: true })
        {
            place += ", which has no leader,";
        }

        error.Description = $"{OperationOf(request, keys)}{user}{place} {Outcome(error, timeout)}: {error.Detail}{attempts}";
        return error;
    }

    /// <summary>Says what the failed operation was a part of, such as the acquisition of a lock.</summary>
    public void AddPurpose(EtcdException error, string purpose)
    {
        if (!options.KeepsEtcdTexts)
        {
            error.Description = $"{purpose}: {error.Message}";
        }
    }

    private static string NameOf(Endpoint member) =>
        member.Address.HasHostName ? $"{member.Address.Uri.Host} ({member.Address})" : $"{member.Address}";

    private static string OperationOf(IMessage? request, KeyNamespace? keys)
    {
        string kind = request is WatchCreateRequest ? "Watch"
            : request?.GetType().Name.Replace("Request", "", StringComparison.Ordinal) ?? "The call";
        if (KeyOf(request) is not { } key)
        {
            return kind;
        }

        // Show the full key, because permissions and limits take that.
        byte[] full = [.. (keys?.Prefix ?? ByteString.Empty).Span, .. key.Span];
        string shown = InvisibleCharEscaper.OneLine(Encoding.UTF8.GetString(full, 0, Math.Min(full.Length, MaxKeyBytes)));
        return $"{kind} \"{shown}{(full.Length > MaxKeyBytes ? "..." : "")}\"";
    }

    private static ByteString? KeyOf(IMessage? request) => request switch
    {
        RangeRequest range => range.Key,
        PutRequest put => put.Key,
        DeleteRangeRequest delete => delete.Key,
        WatchCreateRequest watch => watch.Key,
        RequestOp step => KeyOf(step.RequestRange) ?? KeyOf(step.RequestPut) ?? KeyOf(step.RequestDeleteRange)
            ?? KeyOf(step.RequestTxn),
        TxnRequest txn => KeyOf(txn.Success.Concat(txn.Failure).FirstOrDefault()) ?? txn.Compare.FirstOrDefault()?.Key,
        _ => null,
    };

    private static string Seconds(TimeSpan? time) => string.Create(CultureInfo.InvariantCulture, $"{time?.TotalSeconds:0.##} s");

    private string Outcome(EtcdException error, TimeSpan? timeout)
    {
        if (timeout is not null)
        {
            // A login gets what is left of its call's time, so compare the rounded times.
            string limit = Seconds(timeout) == Seconds(options.CallTimeout) ? nameof(options.CallTimeout) : "its time limit";
            return $"exceeded {limit} ({Seconds(timeout)})";
        }

        return error.Detail == MessageDivertingStream.ExceedsLimitText && options.MaxReceiveBytes is { } bytes
            ? $"exceeded {nameof(options.MaxReceiveBytes)} ({bytes})" : "failed";
    }
}
