using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Auth;
using Quorate.Protocol.Observing;
using Quorate.Replication.Health;
using Quorate.Server.Api.Calls;
using Quorate.Server.Browser;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The gRPC service for the HTTP documents that etcdctl and etcdutl read, so that no command depends on the console or on HTTP at
/// the gRPC port.
/// </summary>
internal sealed class DocumentService(ServiceContext services) : Documents.DocumentsBase
{
    private readonly LoadAndRevisionHistory _history = new(services.Member);

    public void MarkRevision() => _history.MarkRevision();

    public ReadOnlyMemory<byte> RevisionsJson() => _history.RevisionsJson();

    public ReadOnlyMemory<byte> LoadJson(AuthInfo? caller) => _history.LoadJson(caller,
        services.Calls.Load.Report(LoadMeter.MaxWindow).OwnLoadOfPrefixes()
            .Select(row => (row.Path, row.Sum.Calls - row.Sum.Writes, row.Sum.Writes, row.Sum.Bytes)));

    public override async Task<DocumentGetResponse> DocumentGet(DocumentGetRequest request, ServerCallContext context)
    {
        // This probe explains why a login has failed, so it cannot require one.
        if (request.Path == "/readyz/progress")
        {
            bool isStalled = services.Member.Stalls.Any(stall => stall.Part == Stall.Progress);
            return new() { Status = isStalled ? StatusCodes.Status503ServiceUnavailable : StatusCodes.Status200OK };
        }

        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        services.Member.Auth.CheckUser(caller);
        await services.AccountOf(context).StartJob().TurnAsync();
        return request.Path switch
        {
            "/metrics" => Found(Metrics(caller)),
            "/quorate/load" => Found(LoadJson(caller)),
            "/quorate/revisions" => Found(RevisionsJson()),
            _ => new() { Status = StatusCodes.Status404NotFound },
        };
    }

    private static DocumentGetResponse Found(ReadOnlyMemory<byte> body) =>
        new() { Status = StatusCodes.Status200OK, Body = UnsafeByteOperations.UnsafeWrap(body) };

    private ReadOnlyMemory<byte> Metrics(AuthInfo? caller)
    {
        var text = new ArrayBufferWriter<byte>();
        services.Member.Options.Metrics.Write(text, caller?.Username);
        return text.WrittenMemory;
    }
}
