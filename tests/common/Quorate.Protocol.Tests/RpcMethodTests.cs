using Google.Protobuf.Reflection;

namespace Quorate.Protocol.Tests;

public sealed class RpcMethodTests
{
    private static readonly Dictionary<string, MethodDescriptor> s_declared = typeof(KV).Assembly.GetTypes()
        .Select(type => type.GetProperty("Descriptor")).Where(property => property?.PropertyType == typeof(ServiceDescriptor))
        .SelectMany(property => ((ServiceDescriptor)property!.GetValue(null)!).Methods)
        .ToDictionary(method => $"/{method.Service.FullName}/{method.Name}");

    [Fact]
    public void The_table_has_exactly_the_methods_of_the_proto_files() =>
        Assert.Equal(s_declared.Keys.Order(), RpcMethod.All.Keys.Order());

    [Fact]
    public void Each_method_with_a_path_has_its_file_listed() => Assert.All(
        RpcMethod.All.Values.Where(method => method.Paths.Length > 0),
        method => Assert.Contains(s_declared[method.FullName].File, RpcMethod.Files));

    [Fact]
    public void Each_stream_of_requests_is_long_lived() => Assert.All(
        s_declared.Where(each => each.Value.IsClientStreaming), each => Assert.True(RpcMethod.All[each.Key].IsLongLivedStream));
}
