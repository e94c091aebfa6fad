using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Quorate.Proxy.Naming;

/// <summary>Serializes the registrations of proxies. The code is generated at compile time, so it needs no reflection.</summary>
[JsonSerializable(typeof(RegistrationValue))]
[JsonSerializable(typeof(RegistrationMetadata))]
internal sealed partial class RegistrationJsonContext : JsonSerializerContext
{
    /// <summary>Writes quotes like etcd, as \". The default encoder would write \u0022.</summary>
    public static RegistrationJsonContext Plain { get; } =
        new(new JsonSerializerOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
}
