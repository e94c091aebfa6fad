using System.Globalization;
using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>Answers an invalid call, or a call of an unknown method, with an error, without waiting for the request.</summary>
/// <param name="httpStatus">The HTTP status code. It is not 200 if the request is already invalid at the level of HTTP.</param>
internal sealed class RefusingGrpcMethod(Status status, int httpStatus = 200, params KeyValuePair<string, string>[] fields)
    : GrpcMethod
{
    public override int MaxFrame => int.MaxValue;

    public override bool IsStream => true;

    public override void Start(GrpcStreamBase stream, ReadOnlySpan<byte> frame) => stream.End(httpStatus,
    [
        new("content-type", GrpcCallHeaders.ResponseType(stream.Head.Find("content-type"))),
        new("grpc-status", ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture)),
        new("grpc-message", GrpcCall.PercentEncode(status.Detail)),
        .. fields,
    ]);

    public override void Receive(GrpcStreamBase stream, ArraySegment<byte> frame, int unread)
    {
        // Ignore the rest of the request: the error was already sent.
    }

    public override void EndRequests(GrpcStreamBase stream, bool isWhole)
    {
        // Ignore the rest of the request: the error was already sent.
    }

    public override void RefuseForMemory(GrpcStreamBase stream) => Start(stream, default);

    public override void RefuseTooLarge(GrpcStreamBase stream, long size)
    {
        // Ignore the rest of the request: the error was already sent.
    }
}
