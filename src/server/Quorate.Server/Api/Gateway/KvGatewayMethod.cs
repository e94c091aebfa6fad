using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Mvcc.Reading;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// A gateway method whose response may contain key-value pairs. They are converted piece by piece, in turns of the fair
/// scheduler, as fast as the client receives them.
/// </summary>
internal sealed class KvGatewayMethod<TRequest, TResponse>(
    Method<TRequest, TResponse> method, KvService service, CheckedCallRunner rules, MethodCallTelemetry recorder)
    : GatewayMethod<TRequest, TResponse>(method, recorder)
    where TRequest : class
    where TResponse : class
{
    /// <summary>
    /// A response up to this protobuf size in bytes fits into one piece of JSON, so it is written at once and sending it needs no
    /// memory from the budget.
    /// </summary>
    private const int SmallSize = 2048;

    public override async Task CallAsync(HttpContext http, GatewayCallContext call, GatewayLimits limits)
    {
        TRequest request = await ReadRequestAsync(http, call, limits);
        try
        {
            await rules.CheckMemberAsync(request, call);
            object result = await service.FinishAsync(await service.Begin(request, call));
            using var lazy = result as LazyResponse;
            if (lazy is null)
            {
                await WriteAsync(http, call, (TResponse)result, call.CancellationToken);
                await call.FlushAsync(call.CancellationToken);
            }
            else
            {
                await SendAsync(http, call, lazy);
            }
        }
        catch (Exception error)
        {
            throw ErrorTranslation.Translate(error, call);
        }
    }

    private async Task SendAsync(HttpContext http, GatewayCallContext call, LazyResponse response)
    {
        long size = KvResponseTemplate.SizeOf(response, response.Message);
        if (size > SmallSize)
        {
            response.Prolong();
        }

        Recorder.Sent(call, size);
        BeginAnswer(http, call);
        using var writer = new Utf8JsonWriter(http.Response.BodyWriter, JsonOptions);
        var json = new KvJsonWriter(writer, response);
        using var abortable = new AbortableResponse(call.CancellationToken);
        response.Read.Failed += abortable.End;
        try
        {
            while (json.WritePiece())
            {
                response.Prolong();
                await call.FlushAsync(abortable.Token);
                call.Work?.Progress();
                await response.Job.TurnAsync();
                abortable.Token.ThrowIfCancellationRequested();
            }

            response.Dispose();
            await call.FlushAsync(abortable.Token);
        }
        catch
        {
            // Abort the connection, so that the client cannot mistake the truncated response for a complete one.
            http.Abort();
            throw;
        }
    }
}
