using System.Text.Json.Serialization;

namespace Quorate.Proxy.Naming;

/// <summary>The metadata of a registration: the name of the proxy.</summary>
internal sealed record RegistrationMetadata([property: JsonPropertyName("name")] string Name);
