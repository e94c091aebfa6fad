using System.Runtime.CompilerServices;
using Quorate.Server.Hosting;

// It was released in this assembly, where programs that were compiled then still look for it.
[assembly: TypeForwardedTo(typeof(EtcdUrl))]
