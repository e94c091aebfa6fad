namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for distributed tracing.</summary>
internal sealed class TracingFlags(FlagReader flags)
{
    public Flag<bool> Enable { get; } = flags.Boolean("enable-distributed-tracing", "false",
        "Send traces of client requests to an OpenTelemetry collector.");

    public Flag<string> Address { get; } = flags.Text("distributed-tracing-address", "localhost:4317",
        "Host and port of the OpenTelemetry collector (OTLP over gRPC).");

    public Flag<string> ServiceName { get; } = flags.Text("distributed-tracing-service-name", "etcd",
        "Service name in traces. Use the same name on all members.");

    public Flag<string> InstanceId { get; } = flags.Text("distributed-tracing-instance-id", "",
        "Instance ID in traces. Use a different ID on each member.");

    public Flag<long> SamplingRate { get; } = flags.Integer("distributed-tracing-sampling-rate", "0",
        "Number of requests per million to trace. If a request has a trace context, its sampled flag decides instead.");
}
