using System.Text.Json;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Http.Callers;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Gateway;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Tests.Api;

/// <summary>Calls a member's gRPC services through the JSON gateway. The member runs in virtual time.</summary>
internal sealed class VirtualServices
{
    private readonly JsonGateway _gateway;

    public VirtualServices(VirtualMember machine)
    {
        var context = new ServiceContext(machine.Running, new ApiOptions { ClientCertAuth = true });
        _gateway = new JsonGateway(new GrpcServices(context), context, machine.Running.Options.Metrics);
    }

    /// <summary>The user that the verified certificate of each call names; null for no certificate.</summary>
    public string? CertifiedUser { get; init; }

    /// <summary>Calls a method. Returns the code and text of its error, or (0, "") if it succeeds.</summary>
    public async Task<(int Code, string Text)> CallAsync(string path, IMessage request,
        params (string Name, string Value)[] metadata)
    {
        (int status, string answer) = await PostAsync(path, request, metadata);
        if (status == StatusCodes.Status200OK)
        {
            return (0, "");
        }

        using var body = JsonDocument.Parse(answer);
        JsonElement error = body.RootElement.TryGetProperty("error", out JsonElement ofStream)
            && ofStream.ValueKind == JsonValueKind.Object ? ofStream : body.RootElement;
        return (error.GetProperty("code").GetInt32(), error.GetProperty("message").GetString()!);
    }

    /// <summary>Calls a method that must succeed, and returns its response.</summary>
    public async Task<T> GetAsync<T>(string path, IMessage request, params (string Name, string Value)[] metadata)
        where T : IMessage, new()
    {
        (int status, string answer) = await PostAsync(path, request, metadata);
        Assert.True(status == StatusCodes.Status200OK, answer);
        return JsonParser.Default.Parse<T>(answer);
    }

    private async Task<(int Status, string Body)> PostAsync(string path, IMessage request, (string Name, string Value)[] metadata)
    {
        var http = new DefaultHttpContext();
        http.Request.Method = "POST";
        http.Request.Body = new MemoryStream(System.Text.Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(request)));
        using var answer = new MemoryStream();
        http.Response.Body = answer;
        if (CertifiedUser is not null)
        {
            http.Features.Set<ITlsConnectionFeature>(new VerifiedCaller(tls: null, new(new(CertifiedUser, IsUri: false))));
        }

        foreach ((string name, string value) in metadata)
        {
            http.Request.Headers["Grpc-Metadata-" + name] = value;
        }

        Assert.True(await _gateway.TryHandleAsync(http, path));
        return (http.Response.StatusCode, System.Text.Encoding.UTF8.GetString(answer.ToArray()));
    }
}
