using Quorate.CommandLine;
using Quorate.Etcd;
using Quorate.Proxy;
using Quorate.Server.Api.Services;
using Quorate.Server.Hosting;

QuorateBuild.Current = QuorateBuild.Of(typeof(Program).Assembly);
_ = Task.Run(ContainerSize.FollowAsync);
return ProgramHost.Run(() => RunAsync().GetAwaiter().GetResult(), mayBeService: true);

Task<int> RunAsync() => ProxyProgram.Takes(args) ? ProxyProgram.RunAsync(args) : EtcdProgram.RunAsync(args);
